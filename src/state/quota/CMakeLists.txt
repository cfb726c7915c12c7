leat_room(quota)
