"""Runs statements in the system's SQLite, with which leatd is built."""
# SPDX-License-Identifier: Apache-2.0
#
# Python may bring a newer SQLite, which converts some values differently and so is no oracle.
import ctypes
import subprocess

ROW, DONE = 100, 101
INTEGER, REAL, TEXT, BLOB = 1, 2, 3, 4

folder = subprocess.check_output(["pkg-config", "--variable=libdir", "sqlite3"], text=True).strip()
library = ctypes.CDLL(f"{folder}/libsqlite3.so.0")
library.sqlite3_column_int64.restype = ctypes.c_int64
library.sqlite3_column_double.restype = ctypes.c_double
library.sqlite3_column_blob.restype = ctypes.c_void_p


class Error(Exception):
    """SQLite has refused a statement."""


class Database:
    """An empty database in memory."""

    def __init__(self):
        self.handle = ctypes.c_void_p()
        assert library.sqlite3_open(b":memory:", ctypes.byref(self.handle)) == 0

    def close(self):
        library.sqlite3_close(self.handle)

    def value(self, text, *parameters):
        """Executes the statement, and returns the first column of its first row, or None."""
        statement = ctypes.c_void_p()
        if library.sqlite3_prepare(self.handle, text.encode(), -1, ctypes.byref(statement), None):
            raise Error(text)
        try:
            for index, parameter in enumerate(parameters, 1):
                bind(statement, index, parameter)
            code = library.sqlite3_step(statement)
            if code not in (ROW, DONE):
                raise Error(text)
            return first_column(statement) if code == ROW else None
        finally:
            library.sqlite3_finalize(statement)


def bind(statement, index, value):
    if isinstance(value, int):
        library.sqlite3_bind_int64(statement, index, ctypes.c_int64(value))
    elif isinstance(value, float):
        library.sqlite3_bind_double(statement, index, ctypes.c_double(value))
    elif value is not None:
        transient = ctypes.c_void_p(-1)
        library.sqlite3_bind_text(statement, index, value.encode(), -1, transient)


def first_column(statement):
    kind = library.sqlite3_column_type(statement, 0)
    if kind == INTEGER:
        return library.sqlite3_column_int64(statement, 0)
    if kind == REAL:
        return library.sqlite3_column_double(statement, 0)
    if kind not in (TEXT, BLOB):
        return None
    data = ctypes.string_at(library.sqlite3_column_blob(statement, 0),
                            library.sqlite3_column_bytes(statement, 0))
    return data.decode() if kind == TEXT else data
