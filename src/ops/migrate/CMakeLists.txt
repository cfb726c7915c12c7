# The tests are named after the command, `leat cluster join`.
leat_room(join)
