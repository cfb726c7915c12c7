leat_room(mqtt)
