leat_room(group)
