#!/bin/bash
# Runs as root in the guest of checks_guest.py, and prints "ok NAME" or "failed NAME" for each step.
export HOME=/root

step() {
    if "$1"; then echo "ok $1"; else echo "failed $1"; fi
}

stored() {
    curl --silent --fail "http://127.0.0.1:9094/ipfs/$1"
}

unit_starts_when_it_listens() {
    systemctl start ingestd && curl --silent --fail http://127.0.0.1:9094/livez >/dev/null
}

# Two mounts of version 4 would be one client to the server.
mount_shares() {
    mkdir -p /export/{shared/source,squashed} /mnt/{a,b,squashed}
    chmod 777 /export/squashed
    systemctl start nfs-server \
        && exportfs -o rw,sync,no_root_squash,fsid=1 127.0.0.1:/export/shared \
        && exportfs -o rw,sync,fsid=2 127.0.0.1:/export/squashed \
        && mount -t nfs -o vers=3,nolock,nosharecache,actimeo=900 127.0.0.1:/export/shared /mnt/a \
        && mount -t nfs -o vers=3,nolock,nosharecache 127.0.0.1:/export/shared /mnt/b \
        && mount -t nfs -o vers=3,nolock 127.0.0.1:/export/squashed /mnt/squashed
}

# Runs a command before and after another client changes the source.
sees_change() {
    echo "before $1" >/mnt/b/source/f && cat /mnt/a/source/f && ingest-cli "${@:2}" \
        && echo "changed for $1" >/mnt/b/source/f && ingest-cli "${@:2}" && [ "$(stored "$1/f")" = "changed for $1" ]
}

add_sees_a_closed_file() {
    sees_change added add --name added /mnt/a/source
}

import_sees_a_closed_file() {
    sees_change imported import file:///mnt/a/source/ imported
}

update_sees_a_closed_file() {
    ingest-cli get added -o /mnt/a/copy && echo edited >/mnt/b/copy/f \
        && ingest-cli get --update added -o /mnt/a/copy && [ "$(cat /export/shared/copy/f)" = "$(stored added/f)" ]
}

get_resumes_as_a_mapped_user() {
    local root tag
    root=$(ingest-cli add -Q /export/shared/source) || return
    tag=$(printf '%s/copy' "$root" | sha256sum | cut -c 1-20)
    mkdir "/mnt/squashed/copy.$tag.partial" && ingest-cli get --resume "$root" -o /mnt/squashed/copy \
        && [ "$(ls -A /export/squashed)" = copy ]
}

journal_has_no_noise() {
    ! journalctl --unit ingestd | grep -m 3 'thread priority'
}

sighup_is_ignored() {
    systemctl kill --signal HUP ingestd && ingest-cli health && systemctl stop ingestd
}

step mount_shares
step unit_starts_when_it_listens
curl --silent --retry 100 --retry-delay 2 --retry-connrefused http://127.0.0.1:9094/readyz >/dev/null
step add_sees_a_closed_file
step import_sees_a_closed_file
step update_sees_a_closed_file
step get_resumes_as_a_mapped_user
step journal_has_no_noise
step sighup_is_ignored
journalctl --unit ingestd --lines 10
