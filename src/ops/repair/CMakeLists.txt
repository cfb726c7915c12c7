leat_room(repair LIBS m)
