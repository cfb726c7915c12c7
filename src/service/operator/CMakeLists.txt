leat_room(operator LIBS sqlite3 m)
