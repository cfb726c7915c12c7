# The codecs of the Kafka protocol are made from schema/kafka by tools/schema.py.
set(gen ${CMAKE_BINARY_DIR}/gen/lib/wire)
file(GLOB schemas CONFIGURE_DEPENDS ${CMAKE_SOURCE_DIR}/schema/kafka/*.msg)
file(GLOB generator CONFIGURE_DEPENDS ${CMAKE_SOURCE_DIR}/tools/schema*.py)
list(FILTER generator EXCLUDE REGEX "_test\\.py$")

set(made ${gen}/kafka_apis.h ${gen}/kafka_apis.c ${gen}/kafka_codecs.h ${gen}/kafka_codecs.c)
foreach(schema ${schemas})
  get_filename_component(stem ${schema} NAME_WE)
  list(APPEND made ${gen}/kafka_${stem}.h ${gen}/kafka_${stem}.c)
endforeach()
set(fill ${gen}/kafka_fill.h ${gen}/kafka_fill.c)

add_custom_command(
  OUTPUT ${made} ${fill}
  COMMAND Python3::Interpreter ${CMAKE_SOURCE_DIR}/tools/schema.py ${gen} ${schemas}
  DEPENDS ${generator} ${schemas}
  COMMENT "Making the Kafka codecs"
  VERBATIM)

leat_room(wire GENERATED ${made} TEST_LIBS leat_wire_fill)

# Random values for tests; not part of the server.
add_library(leat_wire_fill STATIC EXCLUDE_FROM_ALL ${fill})
target_link_libraries(leat_wire_fill PUBLIC leat_lib_wire m)
