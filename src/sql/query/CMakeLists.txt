leat_room(query LIBS leat_jetstream_stream sqlite3 m)
