leat_room(conf)
