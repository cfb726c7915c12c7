leat_room(frozen LIBS sqlite3)
