// Sixteen messages at a time with AVX-512: each 512-bit register holds the same word of every message.
//
// The code uses Clang's generic vectors, from which the compiler selects the rotate and three-input logic
// instructions. INGESTD_SHA256_EMULATE_AVX512 compiles it for any x86-64 processor, so that it can be tested there.
#include "kernels.h"

#ifdef __x86_64__
#include <string.h>

#ifdef INGESTD_SHA256_EMULATE_AVX512
#define TARGET
#else
#define TARGET __attribute__((target("avx512f,avx512bw"), min_vector_width(512)))
#endif

typedef uint32_t words __attribute__((vector_size(64)));
typedef uint8_t bytes __attribute__((vector_size(64)));

#define UNROLLED _Pragma("clang loop unroll(full)")
#define ROTATE(x, count) ((x) >> (count) | (x) << (32 - (count)))

/// Expands to the indices `f` selects in each 128-bit quarter, for quarters of `n` elements.
#define QUARTERS(f, n) f(0), f(n), f(2 * n), f(3 * n)
#define SWAPPED_WORD(i) i + 3, i + 2, i + 1, i
#define SWAPPED_WORDS(i) SWAPPED_WORD(i), SWAPPED_WORD(i + 4), SWAPPED_WORD(i + 8), SWAPPED_WORD(i + 12)
#define LOW_WORDS(i) i, i + 16, i + 1, i + 17
#define HIGH_WORDS(i) LOW_WORDS(i + 2)
#define LOW_PAIRS(i) i, i + 1, i + 16, i + 17
#define HIGH_PAIRS(i) LOW_PAIRS(i + 2)
#define EVEN_QUARTERS(i) 2 * i, 2 * i + 1, 2 * i + 2, 2 * i + 3
#define ODD_QUARTERS(i) 2 * i + 4, 2 * i + 5, 2 * i + 6, 2 * i + 7
#define SHUFFLE(x, y, f) __builtin_shufflevector(x, y, QUARTERS(f, 4))

/// Loads one block of each run and transposes them, so that `w[i]` holds word `i` of all 16.
TARGET __attribute__((always_inline)) static inline void load(words w[16], const uint8_t *runs[16], size_t offset) {
    words t[16];
    UNROLLED for (int i = 0; i < 16; i++) {
        bytes block;
        memcpy(&block, runs[i] + offset, 64);
        w[i] = (words)__builtin_shufflevector(block, block, QUARTERS(SWAPPED_WORDS, 16));
        // A prefetch beyond the end of the run does not fault.
        __builtin_prefetch((const void *)((uintptr_t)runs[i] + offset + 256));
    }
    UNROLLED for (int i = 0; i < 16; i += 2) {
        t[i] = SHUFFLE(w[i], w[i + 1], LOW_WORDS);
        t[i + 1] = SHUFFLE(w[i], w[i + 1], HIGH_WORDS);
    }
    UNROLLED for (int i = 0; i < 16; i += 4) {
        w[i] = SHUFFLE(t[i], t[i + 2], LOW_PAIRS);
        w[i + 1] = SHUFFLE(t[i], t[i + 2], HIGH_PAIRS);
        w[i + 2] = SHUFFLE(t[i + 1], t[i + 3], LOW_PAIRS);
        w[i + 3] = SHUFFLE(t[i + 1], t[i + 3], HIGH_PAIRS);
    }
    UNROLLED for (int half = 0; half < 16; half += 8) {
        UNROLLED for (int i = 0; i < 4; i++) {
            t[half + i] = SHUFFLE(w[half + i], w[half + i + 4], EVEN_QUARTERS);
            t[half + i + 4] = SHUFFLE(w[half + i], w[half + i + 4], ODD_QUARTERS);
        }
    }
    UNROLLED for (int i = 0; i < 8; i++) {
        w[i] = SHUFFLE(t[i], t[i + 8], EVEN_QUARTERS);
        w[i + 8] = SHUFFLE(t[i], t[i + 8], ODD_QUARTERS);
    }
}

/// Runs the 64 rounds on one block of each message. `w` is a ring of the last 16 words of the message schedule.
TARGET __attribute__((always_inline)) static inline void run_rounds(words state[8], words w[16]) {
    words a = state[0], b = state[1], c = state[2], d = state[3];
    words e = state[4], f = state[5], g = state[6], h = state[7];
    UNROLLED for (int r = 0; r < 64; r++) {
        if (r >= 16) {
            words x = w[(r + 1) % 16], y = w[(r + 14) % 16];
            w[r % 16] += w[(r + 9) % 16] + (ROTATE(x, 7) ^ ROTATE(x, 18) ^ x >> 3) +
                         (ROTATE(y, 17) ^ ROTATE(y, 19) ^ y >> 10);
        }
        words choice = g ^ (e & (f ^ g)), majority = (a & b) | (c & (a | b));
        words t1 = h + w[r % 16] + round_constants[r] + choice + (ROTATE(e, 6) ^ ROTATE(e, 11) ^ ROTATE(e, 25));
        words t2 = (ROTATE(a, 2) ^ ROTATE(a, 13) ^ ROTATE(a, 22)) + majority;
        h = g, g = f, f = e, e = d + t1, d = c, c = b, b = a, a = t1 + t2;
    }
    const words result[8] = {a, b, c, d, e, f, g, h};
    UNROLLED for (int i = 0; i < 8; i++) state[i] += result[i];
}

TARGET void ingestd_sha256_compress_16(lane *const lanes[], size_t count, size_t blocks) {
    const uint8_t *runs[16];
    uint32_t chaining[8][16];
    // Vectorizing this loop would use gather instructions, which are slow on many processors.
#pragma clang loop vectorize(disable)
    for (size_t n = 0; n < 16; n++) {
        const lane *l = lanes[n < count ? n : 0];  // An idle lane repeats the first, and its result is discarded.
        runs[n] = l->run;
        for (int i = 0; i < 8; i++) chaining[i][n] = l->context.h[i];
    }
    words state[8], w[16];
    memcpy(state, chaining, sizeof state);
    for (size_t offset = 0; offset < 64 * blocks; offset += 64) {
        load(w, runs, offset);
        run_rounds(state, w);
    }
    memcpy(chaining, state, sizeof state);
    for (size_t n = 0; n < count; n++) {
        for (int i = 0; i < 8; i++) lanes[n]->context.h[i] = chaining[i][n];
    }
}
#endif
