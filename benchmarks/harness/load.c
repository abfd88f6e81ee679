// load PORT CONNECTIONS FILE: sends the GET requests in FILE to loopback and prints requests per second.
// A line is "PATH OFFSET LENGTH"; offset -1 requests the whole file. A wrong status or length is an error.
//
// This is C because a Python client would use more CPU time than the servers, with which it shares the cores.
#define _GNU_SOURCE
#include <arpa/inet.h>
#include <err.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

enum { buffer_size = 1 << 20, max_connections = 64 };

struct request {
    char path[200];
    long offset, length;
};

static struct request *requests;
static int request_count, port;
static atomic_int next_request;

static double now(void) {
    struct timespec time;
    clock_gettime(CLOCK_MONOTONIC, &time);
    return time.tv_sec + time.tv_nsec / 1e9;
}

static void read_requests(const char *path) {
    FILE *file = fopen(path, "r");
    if (!file) err(1, "%s", path);
    struct request request;
    while (fscanf(file, "%199s %ld %ld", request.path, &request.offset, &request.length) == 3) {
        if (!(requests = reallocarray(requests, request_count + 1, sizeof request))) err(1, "reallocarray");
        requests[request_count++] = request;
    }
    if (!feof(file)) errx(1, "%s: line %d is invalid", path, request_count + 1);
    fclose(file);
}

static void send_request(int connection, const struct request *request, char *buffer) {
    int size = sprintf(buffer, "GET %s HTTP/1.1\r\nHost: 127.0.0.1:%d\r\n", request->path, port);
    if (request->offset >= 0) {
        long last = request->offset + request->length - 1;
        size += sprintf(buffer + size, "Range: bytes=%ld-%ld\r\n", request->offset, last);
    }
    size += sprintf(buffer + size, "\r\n");
    if (write(connection, buffer, size) != size) err(1, "write");
}

static long receive(int connection, char *buffer, long capacity) {
    long count = read(connection, buffer, capacity);
    if (count < 0) err(1, "read");
    if (count == 0) errx(1, "the response is incomplete");
    return count;
}

static void receive_response(int connection, long length, char *buffer) {
    long received = 0;
    char *head_end;
    do received += receive(connection, buffer + received, buffer_size - received);
    while (!(head_end = memmem(buffer, received, "\r\n\r\n", 4)));
    *head_end = 0;
    const char *field = strcasestr(buffer, "content-length:");
    if (strncmp(buffer, "HTTP/1.1 2", 10) || !field || atol(field + strlen("content-length:")) != length)
        errx(1, "unexpected response: %s", buffer);
    for (long total = head_end + 4 - buffer + length; received < total;)
        received += receive(connection, buffer, buffer_size);
}

static void *run_connection(void *unused) {
    struct sockaddr_in address = {
        .sin_family = AF_INET, .sin_port = htons(port), .sin_addr = {htonl(INADDR_LOOPBACK)}};
    int connection = socket(AF_INET, SOCK_STREAM, 0);
    if (connect(connection, (struct sockaddr *)&address, sizeof address)) err(1, "connect");
    char *buffer = malloc(buffer_size);
    if (!buffer) err(1, "malloc");
    for (int index; (index = next_request++) < request_count;) {
        send_request(connection, &requests[index], buffer);
        receive_response(connection, requests[index].length, buffer);
    }
    return unused;
}

int main(int argc, char **argv) {
    int connection_count = argc == 4 ? atoi(argv[2]) : 0;
    if (connection_count < 1 || connection_count > max_connections)
        errx(2, "usage: load PORT CONNECTIONS FILE, with 1 to %d connections", max_connections);
    port = atoi(argv[1]);
    read_requests(argv[3]);
    pthread_t threads[max_connections];
    double start = now();
    for (int i = 0; i < connection_count; i++)
        if (pthread_create(&threads[i], NULL, run_connection, NULL)) errx(1, "cannot start a thread");
    for (int i = 0; i < connection_count; i++) pthread_join(threads[i], NULL);
    printf("%f\n", request_count / (now() - start));
}
