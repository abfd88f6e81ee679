#pragma once
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

typedef struct {
    const void *start;
    size_t count;
} ingestd_sha256_part;

/// The concatenation of three parts, each of which may be empty.
typedef struct {
    ingestd_sha256_part parts[3];
} ingestd_sha256_message;

/// Processor features, as bits of a set. With the empty set, libcrypto hashes one message at a time.
#define INGESTD_SHA256_SHA_NI 1u
#define INGESTD_SHA256_AVX512 2u

/// The features that this processor and operating system support.
unsigned ingestd_sha256_available_features(void);

/// The available features that are faster than libcrypto in this build.
unsigned ingestd_sha256_default_features(void);

/// How many of `count` messages are hashed at a time: at most 16.
size_t ingestd_sha256_lanes_used(unsigned features, size_t count);

/// Writes one 32-byte digest per message, in order. All of `features` must be available.
void ingestd_sha256_batch(unsigned features, const ingestd_sha256_message *messages, size_t count, void *digests);
