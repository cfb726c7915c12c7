leat_room(os)
