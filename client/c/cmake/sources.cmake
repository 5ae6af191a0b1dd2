# Gives the target `rasputin` its sources: generated code, the C++ client, and the C interface.
#
# Most of the compiler's time goes into headers, so the sources of a folder form one unit. A source
# whose local names clash with those of a neighbour goes into another unit.

# Compiles SOURCES, and the sources of FOLDER except WITHOUT, as one unit with OPTIONS.
function(rasputin_add_unit name)
  cmake_parse_arguments(unit "" FOLDER "SOURCES;WITHOUT;OPTIONS" ${ARGN})
  if(unit_FOLDER)
    file(GLOB found CONFIGURE_DEPENDS RELATIVE "${root}" "${root}/${unit_FOLDER}/*.cc")
    list(APPEND unit_WITHOUT ".*_test")
    list(JOIN unit_WITHOUT "|" left_out)
    list(FILTER found EXCLUDE REGEX "/(${left_out})\\.cc$")
    list(APPEND unit_SOURCES ${found})
  endif()
  list(TRANSFORM unit_SOURCES REPLACE ".+" "#include \"\\0\"\n")
  list(JOIN unit_SOURCES "" text)
  set(unit "${PROJECT_BINARY_DIR}/units/${name}.cc")
  file(CONFIGURE OUTPUT "${unit}" CONTENT "${text}")
  target_sources(rasputin PRIVATE "${unit}")
  set_source_files_properties("${unit}" PROPERTIES COMPILE_OPTIONS "${unit_OPTIONS}")
endfunction()

find_program(RASPUTIN_PROTOC protoc REQUIRED)
find_program(RASPUTIN_GRPC_PLUGIN grpc_cpp_plugin REQUIRED)
set(generated "${PROJECT_BINARY_DIR}/generated")
file(MAKE_DIRECTORY "${generated}")
target_include_directories(rasputin PRIVATE "${generated}")

file(GLOB protos CONFIGURE_DEPENDS RELATIVE "${root}/api" "${root}/api/google/rpc/*.proto"
  "${root}/api/rasputin/v1/*.proto" "${root}/api/rasputin/*/v1/*.proto")
list(FILTER protos EXCLUDE REGEX "/(auth|inspection|peer|storage)/|/rights\\.proto$")
set(services ${protos})
list(FILTER services INCLUDE REGEX "/(admin|change|kv|lease|lock|timeseries|txn)/")
list(TRANSFORM protos REPLACE "\\.proto$" ".pb.cc" OUTPUT_VARIABLE messages)
list(TRANSFORM services REPLACE "\\.proto$" ".grpc.pb.cc" OUTPUT_VARIABLE stubs)
list(TRANSFORM protos PREPEND "${root}/api/" OUTPUT_VARIABLE proto_files)
set(outputs ${messages} ${stubs})
list(TRANSFORM outputs PREPEND "${generated}/")
# Lite messages do not enter protobuf's global registry, which would abort a program that has
# generated code of the same files.
add_custom_command(OUTPUT ${outputs}
  COMMAND "${RASPUTIN_PROTOC}" -I. "--cpp_out=lite:${generated}" ${protos}
  COMMAND "${RASPUTIN_PROTOC}" -I. "--plugin=protoc-gen-grpc=${RASPUTIN_GRPC_PLUGIN}"
          "--grpc_out=${generated}" ${services}
  DEPENDS ${proto_files} WORKING_DIRECTORY "${root}/api" COMMENT "Generating messages" VERBATIM)
add_custom_target(rasputin_messages DEPENDS ${outputs})
add_dependencies(rasputin rasputin_messages)

set(rare_messages rasputin/admin/v1/admin.pb.cc rasputin/type/v1/load.pb.cc)
list(REMOVE_ITEM messages ${rare_messages})
rasputin_add_unit(messages SOURCES ${messages})
rasputin_add_unit(route FOLDER api/route
  SOURCES api/checksum/crc32c.cc api/text/decoding.cc api/text/utf8.cc api/timeseries/series.cc
          api/route/hosts/shared_aliases.cc)
rasputin_add_unit(identity FOLDER api/identity
  WITHOUT authority certificate certificate_report certificate_tree secret_file)
rasputin_add_unit(authority SOURCES api/text/hex.cc api/identity/authority.cc)
rasputin_add_unit(certificate SOURCES api/identity/certificate.cc)
rasputin_add_unit(secret_file SOURCES api/base/files/durable_file.cc api/identity/secret_file.cc)
rasputin_add_unit(tls FOLDER client/internal/tls)
rasputin_add_unit(internal FOLDER client/internal SOURCES api/nodes/node_of_store.cc)
rasputin_add_unit(streams FOLDER client/internal/streams SOURCES client/timeseries.cc)
rasputin_add_unit(client FOLDER client
  WITHOUT auth bulk_writer log_group_member timeseries timeseries_recorder)
rasputin_add_unit(recipes FOLDER client/recipes WITHOUT follow_key)
# abidiff finds the types of the interface in the debugging information.
rasputin_add_unit(interface FOLDER client/c/src SOURCES client/recipes/follow_key.cc
  OPTIONS -Wall -Wextra -g -fno-var-tracking "-DRASPUTIN_VERSION_TEXT=\"${PROJECT_VERSION}\"")
# Hardly any of this code runs. It comes last, so that the linker prefers the optimized copies of
# the templates that other units have too.
rasputin_add_unit(stubs SOURCES ${rare_messages} ${stubs} OPTIONS -O0)
