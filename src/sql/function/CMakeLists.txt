leat_room(function LIBS sqlite3 crypto m)
