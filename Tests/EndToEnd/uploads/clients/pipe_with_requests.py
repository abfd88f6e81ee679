"""Sends standard input to a URL, with the retries that urllib3's manual suggests."""

import sys

import requests
from urllib3.util import Retry

session = requests.Session()
retry = Retry(total=9, backoff_factor=0.5, status_forcelist=[429, 500, 502, 503, 504])
session.mount('http://', requests.adapters.HTTPAdapter(max_retries=retry))
response = session.put(sys.argv[1], data=iter(lambda: sys.stdin.buffer.read(1 << 16), b''))
print(response.text)
sys.exit(not response.ok)
