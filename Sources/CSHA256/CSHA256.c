// SHA-256 (FIPS 180-4) of several messages. Each SHA-NI round depends on the previous one, so a single
// message leaves the unit idle for about half of its cycles. A second message fills them.
#include "CSHA256.h"

// The low-level interface exposes the chaining value, and needs neither allocation nor a provider lookup.
#define OPENSSL_SUPPRESS_DEPRECATED
#include <openssl/sha.h>
#include <stdlib.h>
#include <string.h>

void ingestd_sha256_libcrypto(const ingestd_sha256_message *messages, size_t count, void *digests) {
    for (size_t i = 0; i < count; i++) {
        SHA256_CTX context;
        SHA256_Init(&context);
        for (int p = 0; p < 3; p++) SHA256_Update(&context, messages[i].parts[p].start, messages[i].parts[p].count);
        SHA256_Final((uint8_t *)digests + 32 * i, &context);
    }
}

void ingestd_sha256_batch(const ingestd_sha256_message *messages, size_t count, void *digests) {
#ifdef __OPTIMIZE__  // Unoptimized intrinsics are slower than libcrypto.
    if (count > 1 && ingestd_sha256_can_interleave()) {
        ingestd_sha256_interleaved(messages, count, digests);
        return;
    }
#endif
    ingestd_sha256_libcrypto(messages, count, digests);
}

#ifdef __x86_64__
#include <cpuid.h>
#include <immintrin.h>

static bool has_extensions;

// CPUID traps in a virtual machine, so it runs only once.
__attribute__((constructor)) static void detect_extensions(void) {
    unsigned a, b, c, d;
    has_extensions = __get_cpuid(1, &a, &b, &c, &d) && (c & bit_SSE4_1) &&
                     __get_cpuid_count(7, 0, &a, &b, &c, &d) && (b & bit_SHA);
}

bool ingestd_sha256_can_interleave(void) { return has_extensions; }

static const uint32_t round_constants[64] __attribute__((aligned(16))) = {
    0x428a2f98, 0x71374491, 0xb5c0fbcf, 0xe9b5dba5, 0x3956c25b, 0x59f111f1, 0x923f82a4, 0xab1c5ed5,
    0xd807aa98, 0x12835b01, 0x243185be, 0x550c7dc3, 0x72be5d74, 0x80deb1fe, 0x9bdc06a7, 0xc19bf174,
    0xe49b69c1, 0xefbe4786, 0x0fc19dc6, 0x240ca1cc, 0x2de92c6f, 0x4a7484aa, 0x5cb0a9dc, 0x76f988da,
    0x983e5152, 0xa831c66d, 0xb00327c8, 0xbf597fc7, 0xc6e00bf3, 0xd5a79147, 0x06ca6351, 0x14292967,
    0x27b70a85, 0x2e1b2138, 0x4d2c6dfc, 0x53380d13, 0x650a7354, 0x766a0abb, 0x81c2c92e, 0x92722c85,
    0xa2bfe8a1, 0xa81a664b, 0xc24b8b70, 0xc76c51a3, 0xd192e819, 0xd6990624, 0xf40e3585, 0x106aa070,
    0x19a4c116, 0x1e376c08, 0x2748774c, 0x34b0bcb5, 0x391c0cb3, 0x4ed8aa4a, 0x5b9cca4f, 0x682e6ff3,
    0x748f82ee, 0x78a5636f, 0x84c87814, 0x8cc70208, 0x90befffa, 0xa4506ceb, 0xbef9a3f7, 0xc67178f2,
};

/// One message in progress, presented as runs of complete 64-byte blocks.
typedef struct {
    SHA256_CTX context;
    ingestd_sha256_message unread;
    uint64_t bit_count;
    const uint8_t *run;
    size_t run_blocks;
    bool is_padded;
    uint8_t *digest;
    /// Holds a block that spans parts, or the padded end of the message.
    uint8_t buffer[128];
} lane;

static const uint8_t *consume(ingestd_sha256_part *part, size_t count) {
    const uint8_t *start = part->start;
    part->start = start + count;
    part->count -= count;
    return start;
}

static void load_run(lane *l) {
    size_t filled = 0;
    l->run = l->buffer;
    l->run_blocks = 1;
    for (ingestd_sha256_part *part = l->unread.parts; part < l->unread.parts + 3; part++) {
        if (part->count == 0) continue;
        if (filled == 0 && part->count >= 64) {
            l->run_blocks = part->count / 64;
            l->run = consume(part, l->run_blocks * 64);
            return;
        }
        size_t count = part->count < 64 - filled ? part->count : 64 - filled;
        memcpy(l->buffer + filled, consume(part, count), count);
        filled += count;
        if (filled == 64) return;
    }
    memset(l->buffer + filled, 0, sizeof l->buffer - filled);
    l->buffer[filled] = 0x80;
    l->run_blocks = filled < 56 ? 1 : 2;
    uint64_t length = __builtin_bswap64(l->bit_count);
    memcpy(l->buffer + l->run_blocks * 64 - 8, &length, 8);
    l->is_padded = true;
}

static void start_message(lane *l, const ingestd_sha256_message *message, uint8_t *digest) {
    SHA256_Init(&l->context);
    l->unread = *message;
    l->bit_count = 8 * (message->parts[0].count + message->parts[1].count + message->parts[2].count);
    l->is_padded = false;
    l->digest = digest;
    load_run(l);
}

/// Moves past compressed blocks. After the last one it writes the digest and leaves `run_blocks` at 0.
static void advance(lane *l, size_t blocks) {
    l->run += 64 * blocks;
    l->run_blocks -= blocks;
    if (l->run_blocks > 0) return;
    if (!l->is_padded) {
        load_run(l);
        return;
    }
    for (int i = 0; i < 8; i++) {
        uint32_t word = __builtin_bswap32(l->context.h[i]);
        memcpy(l->digest + 4 * i, &word, 4);
    }
}

#define BOTH_LANES _Pragma("clang loop unroll(full)") for (int n = 0; n < 2; n++)

__attribute__((target("sha,sse4.1"))) static void compress_both(lane lanes[2], size_t blocks) {
    const __m128i big_endian = _mm_setr_epi8(3, 2, 1, 0, 7, 6, 5, 4, 11, 10, 9, 8, 15, 14, 13, 12);
    __m128i abef[2], cdgh[2], words[2][4];
    BOTH_LANES {
        const uint32_t *h = lanes[n].context.h;
        abef[n] = _mm_set_epi32(h[0], h[1], h[4], h[5]);
        cdgh[n] = _mm_set_epi32(h[2], h[3], h[6], h[7]);
    }
    for (size_t offset = 0; offset < 64 * blocks; offset += 64) {
        const __m128i first_abef[2] = {abef[0], abef[1]}, first_cdgh[2] = {cdgh[0], cdgh[1]};
#pragma clang loop unroll(full)
        for (int quad = 0; quad < 16; quad++) {
            BOTH_LANES {
                __m128i *w = words[n], next;
                if (quad < 4) {
                    next = _mm_loadu_si128((const void *)(lanes[n].run + offset + 16 * quad));
                    next = _mm_shuffle_epi8(next, big_endian);
                } else {
                    next = _mm_sha256msg1_epu32(w[quad % 4], w[(quad + 1) % 4]);
                    next = _mm_add_epi32(next, _mm_alignr_epi8(w[(quad + 3) % 4], w[(quad + 2) % 4], 4));
                    next = _mm_sha256msg2_epu32(next, w[(quad + 3) % 4]);
                }
                w[quad % 4] = next;
                __m128i input = _mm_add_epi32(next, ((const __m128i *)round_constants)[quad]);
                cdgh[n] = _mm_sha256rnds2_epu32(cdgh[n], abef[n], input);
                abef[n] = _mm_sha256rnds2_epu32(abef[n], cdgh[n], _mm_srli_si128(input, 8));
            }
        }
        BOTH_LANES {
            abef[n] = _mm_add_epi32(abef[n], first_abef[n]);
            cdgh[n] = _mm_add_epi32(cdgh[n], first_cdgh[n]);
        }
    }
    BOTH_LANES {
        uint32_t *h = lanes[n].context.h;
        _mm_storeu_si128((void *)h, _mm_shuffle_epi32(_mm_unpackhi_epi64(cdgh[n], abef[n]), 0x1b));
        _mm_storeu_si128((void *)(h + 4), _mm_shuffle_epi32(_mm_unpacklo_epi64(cdgh[n], abef[n]), 0x1b));
    }
}

void ingestd_sha256_interleaved(const ingestd_sha256_message *messages, size_t count, void *digests) {
    lane lanes[2] = {0};
    for (size_t next = 0;;) {
        for (lane *l = lanes; l < lanes + 2; l++) {
            if (l->run_blocks > 0 || next == count) continue;
            start_message(l, &messages[next], (uint8_t *)digests + 32 * next);
            next++;
        }
        size_t blocks = lanes[0].run_blocks < lanes[1].run_blocks ? lanes[0].run_blocks : lanes[1].run_blocks;
        if (blocks == 0) break;
        compress_both(lanes, blocks);
        advance(&lanes[0], blocks);
        advance(&lanes[1], blocks);
    }
    // The last message has no partner. Given complete blocks, libcrypto buffers nothing.
    for (lane *l = lanes; l < lanes + 2; l++) {
        for (; l->run_blocks > 0; advance(l, l->run_blocks)) SHA256_Update(&l->context, l->run, 64 * l->run_blocks);
    }
}
#else
bool ingestd_sha256_can_interleave(void) { return false; }

void ingestd_sha256_interleaved(const ingestd_sha256_message *messages, size_t count, void *digests) { abort(); }
#endif
