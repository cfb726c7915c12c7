leat_room(continuous)
