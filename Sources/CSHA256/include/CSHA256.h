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

/// Whether this processor can run `ingestd_sha256_interleaved`.
bool ingestd_sha256_can_interleave(void);

/// These functions write one 32-byte digest per message, in order. This one picks the faster of the other two.
void ingestd_sha256_batch(const ingestd_sha256_message *messages, size_t count, void *digests);
void ingestd_sha256_libcrypto(const ingestd_sha256_message *messages, size_t count, void *digests);
void ingestd_sha256_interleaved(const ingestd_sha256_message *messages, size_t count, void *digests);
