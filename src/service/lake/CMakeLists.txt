leat_room(lake)
