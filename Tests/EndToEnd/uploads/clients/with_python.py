import asyncio
import pathlib
import sys

import aiohttp
import httpx
import requests

library, url = sys.argv[1:]
FILES = sorted(pathlib.Path('source').iterdir())
PUTS = ('/large.bin', 'large.bin'), ('/?format=tar', 'broken.tar')


def send(session, body_argument):
    responses = [session.post(url + '/', files=[('file', (path.name, path.open('rb'))) for path in FILES])]
    responses += [session.put(url + target, **{body_argument: open(name, 'rb')}) for target, name in PUTS]
    for response in responses:
        print(response.text, response.status_code, sep='\n')


async def send_with_aiohttp():
    form = aiohttp.FormData([('file', path.open('rb')) for path in FILES])
    calls = [('POST', '/', form)] + [('PUT', target, open(name, 'rb')) for target, name in PUTS]
    async with aiohttp.ClientSession() as session:
        for method, target, body in calls:
            async with session.request(method, url + target, data=body) as response:
                print(await response.text(), response.status, sep='\n')


if library == 'requests':
    session = requests.Session()
    session.mount('http://', requests.adapters.HTTPAdapter(max_retries=3))
    send(session, 'data')
elif library == 'httpx':
    # An unoptimized daemon on a busy machine can exceed the default of 5 seconds.
    send(httpx.Client(timeout=300, transport=httpx.HTTPTransport(retries=3)), 'content')
else:
    asyncio.run(send_with_aiohttp())
