// MD5 (RFC 1321) of several messages. Each step depends on the previous one, so a processor hashes eight messages in
// the lanes of a vector about as fast as one.
#include "md5_lanes.h"

#include <stdlib.h>
#include <string.h>

#include "CSHA256.h"

// The low-level interface exposes the chaining value, and also works where FIPS mode is the default.
#define OPENSSL_SUPPRESS_DEPRECATED
#include <openssl/md5.h>

struct ingestd_md5 {
    MD5_CTX context;
};

typedef uint32_t words __attribute__((vector_size(32)));

#define UNROLLED _Pragma("clang loop unroll(full)")
#define INLINED __attribute__((always_inline)) static inline

/// The integer parts of 2^32 * |sin(i + 1)|.
static const uint32_t sines[64] = {
    0xd76aa478, 0xe8c7b756, 0x242070db, 0xc1bdceee, 0xf57c0faf, 0x4787c62a, 0xa8304613, 0xfd469501,
    0x698098d8, 0x8b44f7af, 0xffff5bb1, 0x895cd7be, 0x6b901122, 0xfd987193, 0xa679438e, 0x49b40821,
    0xf61e2562, 0xc040b340, 0x265e5a51, 0xe9b6c7aa, 0xd62f105d, 0x02441453, 0xd8a1e681, 0xe7d3fbc8,
    0x21e1cde6, 0xc33707d6, 0xf4d50d87, 0x455a14ed, 0xa9e3e905, 0xfcefa3f8, 0x676f02d9, 0x8d2a4c8a,
    0xfffa3942, 0x8771f681, 0x6d9d6122, 0xfde5380c, 0xa4beea44, 0x4bdecfa9, 0xf6bb4b60, 0xbebfbc70,
    0x289b7ec6, 0xeaa127fa, 0xd4ef3085, 0x04881d05, 0xd9d4d039, 0xe6db99e5, 0x1fa27cf8, 0xc4ac5665,
    0xf4292244, 0x432aff97, 0xab9423a7, 0xfc93a039, 0x655b59c3, 0x8f0ccc92, 0xffeff47d, 0x85845dd1,
    0x6fa87e4f, 0xfe2ce6e0, 0xa3014314, 0x4e0811a1, 0xf7537e82, 0xbd3af235, 0x2ad7d2bb, 0xeb86d391,
};
static const int rotations[4][4] = {{7, 12, 17, 22}, {5, 9, 14, 20}, {4, 11, 16, 23}, {6, 10, 15, 21}};

/// Loads 32 bytes of each message and transposes them, so that `w[i]` holds word `i` of all eight.
INLINED void load(words w[8], const uint8_t *const runs[8], size_t offset) {
    UNROLLED for (int i = 0; i < 8; i++) memcpy(&w[i], runs[i] + offset, 32);
    UNROLLED for (int pass = 0; pass < 3; pass++) {
        words t[8];
        UNROLLED for (int i = 0; i < 4; i++) {
            t[2 * i] = __builtin_shufflevector(w[i], w[i + 4], 0, 8, 1, 9, 2, 10, 3, 11);
            t[2 * i + 1] = __builtin_shufflevector(w[i], w[i + 4], 4, 12, 5, 13, 6, 14, 7, 15);
        }
        memcpy(w, t, sizeof t);
    }
}

INLINED void compress(uint32_t chaining[4][8], const uint8_t *const runs[8], size_t blocks) {
    words state[4], w[16];
    memcpy(state, chaining, sizeof state);
    for (size_t offset = 0; offset < 64 * blocks; offset += 64) {
        load(w, runs, offset);
        load(w + 8, runs, offset + 32);
        words a = state[0], b = state[1], c = state[2], d = state[3];
        UNROLLED for (int i = 0; i < 64; i++) {
            int round = i / 16, rotation = rotations[round][i % 4];
            int word = (round == 0 ? i : round == 1 ? 5 * i + 1 : round == 2 ? 3 * i + 5 : 7 * i) % 16;
            words mixed = round == 0   ? d ^ (b & (c ^ d))
                          : round == 1 ? c ^ (d & (b ^ c))
                          : round == 2 ? b ^ c ^ d
                                       : c ^ (b | ~d);
            words sum = a + w[word] + sines[i] + mixed;
            a = d, d = c, c = b, b += sum << rotation | sum >> (32 - rotation);
        }
        state[0] += a, state[1] += b, state[2] += c, state[3] += d;
    }
    memcpy(chaining, state, sizeof state);
}

#if defined(__x86_64__) && !defined(INGESTD_SHA256_EMULATE_AVX512)
__attribute__((target("avx512f,avx512vl")))
#endif
static void compress_avx512(uint32_t chaining[4][8], const uint8_t *const runs[8], size_t blocks) {
    compress(chaining, runs, blocks);
}

/// Appends complete blocks to messages that have no partial one.
static void append_blocks(unsigned features, ingestd_md5 *const states[], const uint8_t *runs[8], size_t count,
                          size_t blocks) {
    uint32_t chaining[4][8];
    for (size_t n = 0; n < 8; n++) {
        size_t lane = n < count ? n : 0;  // An idle lane repeats the first, and its result is discarded.
        const MD5_CTX *c = &states[lane]->context;
        runs[n] = runs[lane];
        chaining[0][n] = c->A, chaining[1][n] = c->B, chaining[2][n] = c->C, chaining[3][n] = c->D;
    }
    if (features & INGESTD_SHA256_AVX512) {
        compress_avx512(chaining, runs, blocks);
    } else {
        compress(chaining, runs, blocks);
    }
    for (size_t n = 0; n < count; n++) {
        MD5_CTX *c = &states[n]->context;
        c->A = chaining[0][n], c->B = chaining[1][n], c->C = chaining[2][n], c->D = chaining[3][n];
        uint64_t bit_count = ((uint64_t)c->Nh << 32 | c->Nl) + 512 * (uint64_t)blocks;
        c->Nl = (uint32_t)bit_count, c->Nh = (uint32_t)(bit_count >> 32);
    }
}

ingestd_md5 *ingestd_md5_new(void) {
    ingestd_md5 *state = malloc(sizeof *state);
    if (!state) abort();
    MD5_Init(&state->context);
    return state;
}

void ingestd_md5_free(ingestd_md5 *state) { free(state); }

void ingestd_md5_update(unsigned features, ingestd_md5 *const *states, const void *const *inputs, size_t count,
                        size_t byte_count) {
    size_t fewest = features & INGESTD_SHA256_AVX512 ? 2 : 3;
    if (features == 0 || count < fewest || byte_count < 128) {
        for (size_t n = 0; n < count; n++) MD5_Update(&states[n]->context, inputs[n], byte_count);
        return;
    }
    // Each message first completes its partial block, which takes up to 63 bytes.
    const uint8_t *runs[8];
    size_t blocks = (byte_count - 63) / 64;
    for (size_t n = 0; n < count; n++) {
        size_t head = (64 - states[n]->context.num) % 64;
        MD5_Update(&states[n]->context, inputs[n], head);
        runs[n] = (const uint8_t *)inputs[n] + head;
    }
    append_blocks(features, states, runs, count, blocks);
    for (size_t n = 0; n < count; n++) {
        const uint8_t *tail = runs[n] + 64 * blocks;
        MD5_Update(&states[n]->context, tail, (size_t)((const uint8_t *)inputs[n] + byte_count - tail));
    }
}

void ingestd_md5_digest(const ingestd_md5 *state, void *digest) {
    MD5_CTX context = state->context;
    MD5_Final(digest, &context);
}
