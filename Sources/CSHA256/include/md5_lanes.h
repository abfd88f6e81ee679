#pragma once
#include <stddef.h>

typedef struct ingestd_md5 ingestd_md5;

#define INGESTD_MD5_LANES 8

/// Begins a message.
ingestd_md5 *ingestd_md5_new(void);
void ingestd_md5_free(ingestd_md5 *state);

/// Appends `byte_count` bytes to each of `count` distinct messages, at most `INGESTD_MD5_LANES`.
/// `features` are those of CSHA256.h. With none, libcrypto hashes one message at a time.
void ingestd_md5_update(unsigned features, ingestd_md5 *const *states, const void *const *inputs, size_t count,
                        size_t byte_count);

/// Writes the 16-byte digest of the message so far.
void ingestd_md5_digest(const ingestd_md5 *state, void *digest);
