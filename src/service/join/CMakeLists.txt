leat_room(join)
