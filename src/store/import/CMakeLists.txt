leat_room(import)
