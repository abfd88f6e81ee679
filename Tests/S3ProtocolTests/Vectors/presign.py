#!/usr/bin/env python3
"""Writes presigned.json: links and forms that botocore has signed. It sends no request."""
import json
import pathlib
import time

import botocore.config
import botocore.session

SECRET = 'secret'
OBJECT = {'Bucket': 'photos', 'Key': 'a b/ü+%&=?#~*.txt'}


def client(version, style='path'):
    return botocore.session.Session().create_client(
        's3', 'us-east-1', endpoint_url='http://localhost:9000', aws_access_key_id='KEY', aws_secret_access_key=SECRET,
        config=botocore.config.Config(signature_version=version, s3={'addressing_style': style}))


CALLS = [
    ('GET', 'get_object', OBJECT | {'ResponseContentType': 'a/b', 'ResponseContentDisposition': 'x; y="z"'}),
    ('PUT', 'put_object', OBJECT | {'ContentType': 'a/b', 'Metadata': {'k': 'v'}, 'Tagging': 'a=b'}),
    ('PUT', 'upload_part', OBJECT | {'UploadId': 'u', 'PartNumber': 2}),
    ('POST', 'create_multipart_upload', OBJECT),
    ('GET', 'list_objects_v2', {'Bucket': 'photos', 'Prefix': 'a'}),
]
VECTORS = {
    'program': f'botocore {botocore.__version__}', 'secret': SECRET, 'time': int(time.time()),
    'links': [
        {'method': method, 'url': client('s3', style).generate_presigned_url(call, parameters)}
        for style in ('path', 'virtual') for method, call, parameters in CALLS],
    'forms': [
        client(version).generate_presigned_post('photos', 'in/${filename}')['fields'] for version in ('s3', 's3v4')],
}
pathlib.Path(__file__).with_name('presigned.json').write_text(json.dumps(VECTORS, indent=1) + '\n')
