#!/usr/bin/env bash
set -euo pipefail
form=()
for file in source/*; do form+=(-F "file=@$file"); done
status=(-sS --retry 3 -w '\n%{http_code}\n')
curl "${status[@]}" "${form[@]}" "$1/" --next "${status[@]}" -T - "$1/large.bin" < <(cat large.bin)
curl "${status[@]}" -T - "$1/?format=tar" <broken.tar
