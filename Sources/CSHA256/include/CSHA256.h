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

/// A message whose hashing can be suspended. All other fields start as zero.
typedef struct {
    ingestd_sha256_message message;
    size_t hashed_byte_count;
    bool is_complete;
    /// The chaining value, and finally the digest.
    uint8_t value[32];
} ingestd_sha256_job;

/// Hashes incomplete jobs in order, until a lane would become idle. At least one job completes.
void ingestd_sha256_advance(unsigned features, ingestd_sha256_job *const *jobs, size_t count);

typedef struct {
    size_t hashed_byte_count;
    /// What the same number of steps would have hashed with every lane in use.
    size_t lane_byte_count;
} ingestd_sha256_totals;

/// The work of this process so far.
ingestd_sha256_totals ingestd_sha256_load_totals(void);
