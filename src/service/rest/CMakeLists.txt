leat_room(rest)
