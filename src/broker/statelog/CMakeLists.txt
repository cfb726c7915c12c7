leat_room(statelog)
