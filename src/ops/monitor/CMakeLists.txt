leat_room(monitor)
