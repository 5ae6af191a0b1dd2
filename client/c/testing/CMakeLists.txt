# The unit tests. They need no cluster, and tests/clients has the scenarios that do.
function(rasputin_add_test name)
  add_executable(${name} ${ARGN})
  set_target_properties(${name} PROPERTIES C_STANDARD 99 C_EXTENSIONS OFF CXX_STANDARD 17)
  target_compile_options(${name} PRIVATE -O0 -Wall -Wextra -Wpedantic)
  target_compile_definitions(${name} PRIVATE _DEFAULT_SOURCE)
  target_link_libraries(${name} PRIVATE rasputin Threads::Threads)
  add_test(NAME ${name} COMMAND ${name} WORKING_DIRECTORY "${root}/client/spec/vectors")
  # The tests print only what fails, so any output of the library fails them too.
  set_tests_properties(${name} PROPERTIES TIMEOUT 120 FAIL_REGULAR_EXPRESSION ".")
endfunction()

rasputin_add_test(arguments_test arguments_test.c checks.c)
rasputin_add_test(lifetime_test lifetime_test.c checks.c)
rasputin_add_test(process_test process_test.c checks.c)
rasputin_add_test(vectors_test vectors_test.c checks.c)
rasputin_add_test(cpp_header_test cpp_header_test.cc checks.c)

# This program has generated code of a file that the library has too.
add_custom_command(OUTPUT google/rpc/status.pb.cc
  COMMAND "${RASPUTIN_PROTOC}" "-I${root}/api" --cpp_out=. google/rpc/status.proto VERBATIM)
rasputin_add_test(own_protos_test own_protos_test.c checks.c google/rpc/status.pb.cc)
target_include_directories(own_protos_test PRIVATE "${CMAKE_CURRENT_BINARY_DIR}")
target_link_libraries(own_protos_test PRIVATE PkgConfig::rasputin_needs)
