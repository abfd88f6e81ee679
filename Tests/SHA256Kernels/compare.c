// Compares the SHA-256 and MD5 kernels with libcrypto, for every subset of the processor's features.
#include <openssl/evp.h>
#include <openssl/sha.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "CSHA256.h"
#include "md5_lanes.h"

enum { input_size = 1 << 19, batch_limit = 70 };

/// Random bytes followed by an inaccessible page, so that reading beyond a message at their end crashes.
static uint8_t *input;

static void make_input(void) {
    size_t page = sysconf(_SC_PAGESIZE);
    input = mmap(NULL, input_size + page, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    if (input == MAP_FAILED || mprotect(input + input_size, page, PROT_NONE) != 0) {
        perror("cannot map the input");
        exit(1);
    }
    for (size_t i = 0; i < input_size; i++) input[i] = random();
}

static ingestd_sha256_part make_part(size_t count) {
    if (count == 0) return (ingestd_sha256_part){NULL, 0};
    size_t gap = random() % 4 == 0 ? 0 : random() % 4096;
    return (ingestd_sha256_part){input + input_size - gap - count, count};
}

static ingestd_sha256_message make_message(size_t prefix, size_t payload, size_t suffix) {
    return (ingestd_sha256_message){{make_part(prefix), make_part(payload), make_part(suffix)}};
}

static void compare(unsigned features, const ingestd_sha256_message *messages, size_t count) {
    static uint8_t joined[input_size], digests[batch_limit][32], expected[32];
    memset(digests, 0, sizeof digests);
    ingestd_sha256_batch(features, messages, count, digests);
    for (size_t i = 0; i < count; i++) {
        const ingestd_sha256_part *parts = messages[i].parts;
        size_t length = 0;
        for (int p = 0; p < 3; p++) {
            if (parts[p].count > 0) memcpy(joined + length, parts[p].start, parts[p].count);
            length += parts[p].count;
        }
        if (memcmp(SHA256(joined, length, expected), digests[i], 32) == 0) continue;
        printf("FAILED with features %u: message %zu of %zu, with parts of %zu, %zu and %zu bytes\n", features, i,
               count, parts[0].count, parts[1].count, parts[2].count);
        exit(1);
    }
}

static void every_padding_case_in_every_lane(unsigned features) {
    ingestd_sha256_message messages[16];
    for (size_t length = 0; length <= 200; length++) {
        for (int odd = 0; odd < 16; odd++) {
            for (int n = 0; n < 16; n++) messages[n] = make_message(0, n == odd ? length : 200 - length, 0);
            compare(features, messages, 16);
        }
    }
}

static void unequal_messages_in_batches_of_every_size(unsigned features) {
    ingestd_sha256_message messages[batch_limit];
    for (int round = 0; round < 20; round++) {
        for (size_t count = 0; count <= batch_limit; count++) {
            for (size_t n = 0; n < count; n++) {
                size_t scale = (size_t)1 << random() % 14;
                messages[n] = make_message(random() % 70, random() % scale, random() % 70);
            }
            compare(features, messages, count);
        }
    }
}

static void framed_chunks_with_a_short_last_one(unsigned features) {
    ingestd_sha256_message messages[19];
    for (int n = 0; n < 19; n++) messages[n] = make_message(10, n < 18 ? 256 << 10 : 1000, 4);
    compare(features, messages, 19);
}

/// Each message first gets a prefix of its own, so that the lanes have different partial blocks.
static void md5_lanes_at_any_offset(unsigned features) {
    for (int round = 0; round < 2000; round++) {
        size_t count = 1 + round % INGESTD_MD5_LANES, byte_count = 1 + random() % 1000;
        ingestd_md5 *states[INGESTD_MD5_LANES];
        ingestd_sha256_part messages[INGESTD_MD5_LANES];
        const void *rests[INGESTD_MD5_LANES];
        for (size_t n = 0; n < count; n++) {
            size_t prefix_count = random() % 130;
            messages[n] = make_part(prefix_count + byte_count);
            states[n] = ingestd_md5_new();
            ingestd_md5_update(features, &states[n], &messages[n].start, 1, prefix_count);
            rests[n] = (const uint8_t *)messages[n].start + prefix_count;
        }
        ingestd_md5_update(features, states, rests, count, byte_count);
        for (size_t n = 0; n < count; n++) {
            uint8_t actual[16], expected[16];
            ingestd_md5_digest(states[n], actual);
            ingestd_md5_free(states[n]);
            if (!EVP_Digest(messages[n].start, messages[n].count, expected, NULL, EVP_md5(), NULL) ||
                memcmp(actual, expected, 16) != 0) {
                fprintf(stderr, "features %u: MD5 of message %zu of %zu differs\n", features, n, count);
                exit(1);
            }
        }
    }
}

int main(void) {
    static const char *names[] = {"libcrypto only", "SHA-NI", "AVX-512", "SHA-NI and AVX-512"};
    unsigned available = ingestd_sha256_available_features();
#ifdef INGESTD_SHA256_EMULATE_AVX512
    available |= INGESTD_SHA256_AVX512;
#endif
    make_input();
    for (unsigned features = 0; features < 4; features++) {
        if (features & ~available) {
            printf("  %s: not available on this processor\n", names[features]);
            continue;
        }
        every_padding_case_in_every_lane(features);
        unequal_messages_in_batches_of_every_size(features);
        framed_chunks_with_a_short_last_one(features);
        md5_lanes_at_any_offset(features);
        printf("  %s: matches libcrypto\n", names[features]);
    }
}
