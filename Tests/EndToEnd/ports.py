"""Ports for programs that cannot choose their own."""
import random
import socket

# Below the ephemeral range: a client that keeps retrying a stopped etcd could otherwise be assigned etcd's port,
# connect to itself and prevent the restart.
PORTS = range(15_000, 32_000)
_reservations = []


def free_port(candidates=PORTS):
    """Returns an unused loopback port, reserved against other checks and runners until this process exits.

    The reservation is an abstract Unix socket named after the port, so it holds while the server is stopped."""
    for port in random.sample(candidates, len(candidates)):
        reservation = socket.socket(socket.AF_UNIX)
        try:
            reservation.bind(f'\0ingestd-test-port-{port}')
            with socket.socket() as probe:
                probe.bind(('127.0.0.1', port))
        except OSError:
            reservation.close()
        else:
            _reservations.append(reservation)
            return port
    raise OSError(f'no free port in {candidates}')
