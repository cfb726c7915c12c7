leat_room(bus)
