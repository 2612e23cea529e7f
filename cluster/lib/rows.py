"""Reads and changes the rows of a stopped node: its files, and RocksDB through its C API."""

import ctypes

FAMILIES = ["default", "rows", "partitions", "chunks", "node", "tails", "deleted"]


def flip(path, offset, bit=3):
    with open(path, "r+b") as file:
        file.seek(offset)
        byte = file.read(1)[0]
        file.seek(offset)
        file.write(bytes([byte ^ (1 << bit)]))


def crc32c(data):
    crc = 0xFFFFFFFF
    for byte in data:
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ (0x82F63B78 if crc & 1 else 0)
    return crc ^ 0xFFFFFFFF


def resealed(key, row):
    """A changed row with a valid checksum (docs/format/metadata.md, "Sealed rows")."""
    return row[:1] + crc32c(key + row[:1] + row[5:]).to_bytes(4) + row[5:]


def places(directory, suffix, needle):
    """Positions of these bytes in the files of a node's rows, as (path, offset)."""
    found = []
    for path in sorted((directory / "rows").glob(f"*{suffix}")):
        offset = path.read_bytes().find(needle)
        if offset >= 0:
            found.append((path, offset))
    return found


def library():
    rocksdb = ctypes.CDLL("librocksdb.so")
    for function in (
        "rocksdb_options_create",
        "rocksdb_open_column_families",
        "rocksdb_readoptions_create",
        "rocksdb_writeoptions_create",
        "rocksdb_create_iterator_cf",
        "rocksdb_iter_key",
        "rocksdb_iter_value",
    ):
        getattr(rocksdb, function).restype = ctypes.c_void_p
    rocksdb.rocksdb_iter_valid.restype = ctypes.c_ubyte
    return rocksdb


def change_rows(directory, change):
    """Calls `change(key, value)` for each register row of a node and stores results other than None,
    with valid checksums of RocksDB. Returns the number of changed rows."""
    rocksdb, error = library(), ctypes.c_char_p()
    pointer = ctypes.c_void_p
    count = len(FAMILIES)
    options = pointer(rocksdb.rocksdb_options_create())
    handles = (pointer * count)()
    database = pointer(
        rocksdb.rocksdb_open_column_families(
            options,
            str(directory / "rows").encode(),
            count,
            (ctypes.c_char_p * count)(*[name.encode() for name in FAMILIES]),
            (pointer * count)(*[options] * count),
            handles,
            ctypes.byref(error),
        )
    )
    assert not error.value, error.value
    rows = pointer(handles[FAMILIES.index("rows")])
    iterator = pointer(
        rocksdb.rocksdb_create_iterator_cf(database, pointer(rocksdb.rocksdb_readoptions_create()), rows)
    )
    replaced = []
    rocksdb.rocksdb_iter_seek_to_first(iterator)
    while rocksdb.rocksdb_iter_valid(iterator):
        length = ctypes.c_size_t()
        key = ctypes.string_at(rocksdb.rocksdb_iter_key(iterator, ctypes.byref(length)), length.value)
        value = ctypes.string_at(rocksdb.rocksdb_iter_value(iterator, ctypes.byref(length)), length.value)
        result = change(key, value)
        if result is not None:
            replaced.append((key, result))
        rocksdb.rocksdb_iter_next(iterator)
    rocksdb.rocksdb_iter_destroy(iterator)
    writing = pointer(rocksdb.rocksdb_writeoptions_create())
    for key, value in replaced:
        rocksdb.rocksdb_put_cf(
            database,
            writing,
            rows,
            key,
            ctypes.c_size_t(len(key)),
            value,
            ctypes.c_size_t(len(value)),
            ctypes.byref(error),
        )
        assert not error.value, error.value
    for handle in handles:
        rocksdb.rocksdb_column_family_handle_destroy(pointer(handle))
    rocksdb.rocksdb_close(database)
    return len(replaced)
