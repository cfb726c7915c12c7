leat_room(operator LIBS sqlite3 crypto m)
