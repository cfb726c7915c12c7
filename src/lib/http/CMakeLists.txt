leat_room(http)
