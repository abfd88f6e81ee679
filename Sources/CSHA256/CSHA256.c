// SHA-256 (FIPS 180-4) of several messages: padding, the assignment of messages to lanes and the choice of a kernel.
#include <stdatomic.h>
#include <string.h>

#include "kernels.h"

/// Completing this much of a message costs less than suspending it.
#define SHORT_REST_BYTE_COUNT 4096

static unsigned available_features;
static atomic_size_t total_block_count, total_step_count;

#ifdef __x86_64__
#include <cpuid.h>

/// Whether the operating system preserves the SSE, AVX, mask and 512-bit registers (XCR0 bits 1, 2 and 5 to 7).
static bool saves_avx512_registers(void) {
    unsigned low, high;
    __asm__ volatile("xgetbv" : "=a"(low), "=d"(high) : "c"(0));
    return (low & 0xe6) == 0xe6;
}

// CPUID traps in a virtual machine, so it runs only once.
__attribute__((constructor)) static void detect_features(void) {
    unsigned a, b, c, d, basic, extended;
    if (!__get_cpuid(1, &a, &b, &basic, &d) || !__get_cpuid_count(7, 0, &a, &extended, &c, &d)) return;
    if ((basic & bit_SSE4_1) && (extended & bit_SHA)) available_features |= INGESTD_SHA256_SHA_NI;
    const unsigned avx512 = bit_AVX512F | bit_AVX512BW | bit_AVX512VL;
    if ((extended & avx512) == avx512 && (basic & bit_OSXSAVE) && saves_avx512_registers()) {
        available_features |= INGESTD_SHA256_AVX512;
    }
}
#endif

unsigned ingestd_sha256_available_features(void) { return available_features; }

unsigned ingestd_sha256_default_features(void) {
#ifdef __OPTIMIZE__
    return available_features;
#else
    return 0;  // Unoptimized kernels are slower than libcrypto.
#endif
}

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

static void resume(lane *l, ingestd_sha256_job *job) {
    SHA256_Init(&l->context);
    if (job->hashed_byte_count > 0) memcpy(l->context.h, job->value, sizeof job->value);
    l->job = job;
    l->unread = job->message;
    l->bit_count = 0;
    l->is_padded = false;
    size_t skipped = job->hashed_byte_count;
    for (ingestd_sha256_part *part = l->unread.parts; part < l->unread.parts + 3; part++) {
        l->bit_count += 8 * part->count;
        size_t count = skipped < part->count ? skipped : part->count;
        if (count > 0) consume(part, count);
        skipped -= count;
    }
    load_run(l);
}

/// A message is never suspended in its padding, because that is part of a short rest.
static bool may_suspend(lane *const lanes[], size_t count) {
    for (size_t n = 0; n < count; n++) {
        if (lanes[n]->job->hashed_byte_count + SHORT_REST_BYTE_COUNT >= lanes[n]->bit_count / 8) return false;
    }
    return true;
}

/// Moves past compressed blocks. After the last one it writes the digest and leaves `run_blocks` at 0.
static void advance(lane *l, size_t blocks) {
    l->run += 64 * blocks;
    l->run_blocks -= blocks;
    l->job->hashed_byte_count += 64 * blocks;
    if (l->run_blocks > 0) return;
    if (!l->is_padded) {
        load_run(l);
        return;
    }
    for (int i = 0; i < 8; i++) {
        uint32_t word = __builtin_bswap32(l->context.h[i]);
        memcpy(l->job->value + 4 * i, &word, 4);
    }
    l->job->is_complete = true;
}

size_t ingestd_sha256_lanes_used(unsigned features, size_t count) {
    // The 16-lane kernel costs the same however many lanes are idle. When full it is about twice as fast as
    // SHA-NI, so it needs more than half of its lanes. Scalar code is much slower than either.
    size_t fewest = features & INGESTD_SHA256_SHA_NI ? 9 : 4;
    if ((features & INGESTD_SHA256_AVX512) && count >= fewest) return count < 16 ? count : 16;
    if ((features & INGESTD_SHA256_SHA_NI) && count >= 2) return 2;
    return count > 0;
}

static void compress(lane *const lanes[], size_t count, size_t blocks) {
#ifdef __x86_64__
    if (count > 2) {
        ingestd_sha256_compress_16(lanes, count, blocks);
        return;
    }
    if (count == 2) {
        ingestd_sha256_compress_2(lanes, blocks);
        return;
    }
#endif
    // Given complete blocks, libcrypto buffers nothing.
    for (size_t n = 0; n < count; n++) SHA256_Update(&lanes[n]->context, lanes[n]->run, 64 * blocks);
}

/// Suspends the jobs in progress once fewer than `fewest` remain.
static void hash_in_lanes(unsigned features, ingestd_sha256_job *const *jobs, size_t count, size_t fewest) {
    // The first `busy` entries of `lanes` hold a message. A lane points into itself, so only pointers move.
    lane storage[16], *lanes[16];
    for (int n = 0; n < 16; n++) lanes[n] = &storage[n];
    size_t busy = 0, next = 0, block_count = 0, step_count = 0;
    while (busy + count - next >= fewest || !may_suspend(lanes, busy)) {
        // Near the end the width shrinks, and the messages in progress continue in a narrower kernel.
        size_t width = ingestd_sha256_lanes_used(features, busy + count - next);
        for (; busy < width; busy++, next++) resume(lanes[busy], jobs[next]);
        size_t blocks = SIZE_MAX;
        for (size_t n = 0; n < width; n++) {
            if (lanes[n]->run_blocks < blocks) blocks = lanes[n]->run_blocks;
        }
        compress(lanes, width, blocks);
        block_count += width * blocks;
        step_count += blocks;
        for (size_t n = width; n-- > 0;) {
            lane *l = lanes[n];
            advance(l, blocks);
            if (l->run_blocks > 0) continue;
            lanes[n] = lanes[--busy];
            lanes[busy] = l;
        }
    }
    for (size_t n = 0; n < busy; n++) memcpy(lanes[n]->job->value, lanes[n]->context.h, sizeof lanes[n]->job->value);
    total_block_count += block_count;
    total_step_count += step_count;
}

void ingestd_sha256_advance(unsigned features, ingestd_sha256_job *const *jobs, size_t count) {
    if (count > 0) hash_in_lanes(features, jobs, count, ingestd_sha256_lanes_used(features, count));
}

void ingestd_sha256_batch(unsigned features, const ingestd_sha256_message *messages, size_t count, void *digests) {
    enum { GROUP_COUNT = 128 };
    ingestd_sha256_job storage[GROUP_COUNT], *jobs[GROUP_COUNT];
    for (size_t first = 0; first < count; first += GROUP_COUNT) {
        size_t length = count - first < GROUP_COUNT ? count - first : GROUP_COUNT;
        for (size_t n = 0; n < length; n++) {
            storage[n] = (ingestd_sha256_job){.message = messages[first + n]};
            jobs[n] = &storage[n];
        }
        hash_in_lanes(features, jobs, length, 1);
        for (size_t n = 0; n < length; n++) memcpy((uint8_t *)digests + 32 * (first + n), storage[n].value, 32);
    }
}

ingestd_sha256_totals ingestd_sha256_load_totals(void) {
    size_t lane_count = ingestd_sha256_lanes_used(ingestd_sha256_default_features(), 16);
    return (ingestd_sha256_totals){64 * total_block_count, 64 * lane_count * total_step_count};
}
