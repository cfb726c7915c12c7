leat_room(membership)
