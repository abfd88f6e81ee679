"""Directories as dictionaries from the path of each file to its content."""
import io
import tarfile

from calls import successful


def read_tree(api, root):
    body = successful(f'reading {root}', api.get(f'/ipfs/{root}?format=tar')).body
    with tarfile.open(fileobj=io.BytesIO(body)) as archive:
        return {item.name.split('/', 1)[1]: archive.extractfile(item).read() for item in archive if item.isfile()}


def synchronize(directory, files):
    """Writes only the files that differ, so that the others keep their entries in the client's hash cache."""
    for path in sorted(directory.rglob('*'), reverse=True):
        if path.is_file() and files.get(str(path.relative_to(directory))) != path.read_bytes():
            path.unlink()
        elif path.is_dir() and not any(path.iterdir()):
            path.rmdir()
    directory.mkdir(parents=True, exist_ok=True)
    for name, content in files.items():
        if not (directory / name).exists():
            (directory / name).parent.mkdir(parents=True, exist_ok=True)
            (directory / name).write_bytes(content)
    return directory
