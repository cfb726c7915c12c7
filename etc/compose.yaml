# Starts the server of ../compose.yaml in the project "etc", whose volume has the data of users who
# began with this file.
include:
  - ../compose.yaml
