"""Stands in for the package google-crc32c, which the Python library needs and Debian 12 lacks.

It is slow, but right: the node checks every sum that the library sends.
"""

_POLYNOMIAL = 0x82F63B78


def extend(crc: int, data: bytes) -> int:
    crc ^= 0xFFFFFFFF
    for byte in data:
        crc ^= byte
        for _ in range(8):
            crc = (crc >> 1) ^ (_POLYNOMIAL if crc & 1 else 0)
    return crc ^ 0xFFFFFFFF


def value(data: bytes) -> int:
    return extend(0, data)
