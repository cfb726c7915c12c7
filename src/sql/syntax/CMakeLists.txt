leat_room(syntax)
