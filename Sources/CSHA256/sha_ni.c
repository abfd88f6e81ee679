// Two messages at a time with SHA-NI. Each round depends on the previous one, so a single message leaves the
// unit idle for about half of its cycles. A second message fills them.
#include "kernels.h"

#ifdef __x86_64__
#include <immintrin.h>

#define BOTH_LANES _Pragma("clang loop unroll(full)") for (int n = 0; n < 2; n++)

__attribute__((target("sha,sse4.1"))) void ingestd_sha256_compress_2(lane *const lanes[2], size_t blocks) {
    const __m128i big_endian = _mm_setr_epi8(3, 2, 1, 0, 7, 6, 5, 4, 11, 10, 9, 8, 15, 14, 13, 12);
    __m128i abef[2], cdgh[2], words[2][4];
    BOTH_LANES {
        const uint32_t *h = lanes[n]->context.h;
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
                    next = _mm_loadu_si128((const void *)(lanes[n]->run + offset + 16 * quad));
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
        uint32_t *h = lanes[n]->context.h;
        _mm_storeu_si128((void *)h, _mm_shuffle_epi32(_mm_unpackhi_epi64(cdgh[n], abef[n]), 0x1b));
        _mm_storeu_si128((void *)(h + 4), _mm_shuffle_epi32(_mm_unpacklo_epi64(cdgh[n], abef[n]), 0x1b));
    }
}
#endif
