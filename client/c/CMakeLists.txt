# Builds librasputin.so from the sources of this repository, against the system's gRPC.
#
# It works as a project of its own, and through FetchContent with SOURCE_SUBDIR client/c. Either way
# the target is Rasputin::rasputin. Tests and install rules are on only in a project of its own.
cmake_minimum_required(VERSION 3.21)
get_filename_component(root "${CMAKE_CURRENT_LIST_DIR}/../.." ABSOLUTE)
file(STRINGS "${root}/VERSION" version)
project(Rasputin VERSION "${version}" DESCRIPTION "Client library of Rasputin" LANGUAGES C CXX)

option(RASPUTIN_BUILD_TESTS "Build the unit tests" ${PROJECT_IS_TOP_LEVEL})
option(RASPUTIN_INSTALL "Install the library and its headers" ${PROJECT_IS_TOP_LEVEL})
if(PROJECT_IS_TOP_LEVEL AND NOT CMAKE_BUILD_TYPE)
  set(CMAKE_BUILD_TYPE Release)
endif()

include(GNUInstallDirs)
find_package(Threads REQUIRED)
find_package(PkgConfig REQUIRED)
pkg_check_modules(rasputin_needs REQUIRED IMPORTED_TARGET
  grpc++ protobuf absl_cord absl_statusor absl_str_format absl_time libisal openssl zlib)
# From version 0.7 on, glog comes without a file for pkg-config.
find_package(glog 0.7 CONFIG QUIET)
if(glog_FOUND)
  target_link_libraries(PkgConfig::rasputin_needs INTERFACE glog::glog)
else()
  pkg_check_modules(rasputin_glog REQUIRED IMPORTED_TARGET libglog)
  target_link_libraries(PkgConfig::rasputin_needs INTERFACE PkgConfig::rasputin_glog)
endif()

add_library(rasputin SHARED)
add_library(Rasputin::rasputin ALIAS rasputin)
include(cmake/sources.cmake)

set_target_properties(rasputin PROPERTIES
  VERSION "${PROJECT_VERSION}" SOVERSION 0
  CXX_STANDARD 17 CXX_STANDARD_REQUIRED ON UNITY_BUILD OFF
  CXX_VISIBILITY_PRESET default VISIBILITY_INLINES_HIDDEN ON
  LINK_DEPENDS "${PROJECT_SOURCE_DIR}/src/exports.map")
target_include_directories(rasputin
  PUBLIC "$<BUILD_INTERFACE:${PROJECT_SOURCE_DIR}/include>"
         "$<INSTALL_INTERFACE:${CMAKE_INSTALL_INCLUDEDIR}>"
  PRIVATE "${root}")
# Debian's protobuf is built with NDEBUG. The second definition removes all of glog's messages except
# those of a failed CHECK, because the library speaks through the logger of each client.
target_compile_definitions(rasputin PRIVATE NDEBUG GOOGLE_STRIP_LOG=3)
# The headers of glog 0.7 refuse to compile without this.
target_compile_definitions(rasputin PRIVATE GLOG_USE_GLOG_EXPORT)
target_compile_options(rasputin PRIVATE
  -ffunction-sections -fdata-sections -fno-semantic-interposition -Wno-subobject-linkage
  "-ffile-prefix-map=${root}/=" "-ffile-prefix-map=${PROJECT_BINARY_DIR}/=")
target_link_libraries(rasputin PRIVATE PkgConfig::rasputin_needs Threads::Threads)
# gRPC's threads outlive the last client, so `nodelete` keeps dlclose from unmapping their code.
target_link_options(rasputin PRIVATE
  "LINKER:--version-script=${PROJECT_SOURCE_DIR}/src/exports.map"
  LINKER:--gc-sections,--as-needed,--no-undefined,-z,nodelete,-z,relro,-z,now)

if(RASPUTIN_INSTALL)
  include(cmake/install.cmake)
endif()
if(RASPUTIN_BUILD_TESTS)
  enable_testing()
  add_subdirectory(testing)
endif()
