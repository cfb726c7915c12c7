# The rules of the house, and the proof that each of them can fail.
add_test(NAME layout_self COMMAND ${Python3_EXECUTABLE} ${CMAKE_SOURCE_DIR}/tools/layout_test.py)
add_test(NAME layout COMMAND ${Python3_EXECUTABLE} ${CMAKE_SOURCE_DIR}/tools/layout.py
                             --root ${CMAKE_SOURCE_DIR} --build ${CMAKE_BINARY_DIR})
add_test(NAME layout_settings COMMAND ${Python3_EXECUTABLE}
                                      ${CMAKE_CURRENT_SOURCE_DIR}/settings.py ${CMAKE_SOURCE_DIR})
add_test(NAME layout_ci COMMAND ${Python3_EXECUTABLE} ${CMAKE_SOURCE_DIR}/tools/ci_test.py)
add_test(NAME layout_bench COMMAND ${Python3_EXECUTABLE} ${CMAKE_SOURCE_DIR}/bench/report_test.py)
set_tests_properties(layout layout_self layout_settings layout_ci layout_bench
                     PROPERTIES LABELS layout TIMEOUT 300)
