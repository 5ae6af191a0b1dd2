# frozen_string_literal: true

# This file loads the whole library. Loading it starts nothing of gRPC [L-4].

require "google/protobuf"
require "google/protobuf/descriptor_pb"
require "grpc"
require "securerandom"
require "socket"
require "stringio"
require "timeout"
require "zlib"

# The client library of Rasputin. Begin with {Rasputin::Client}.
#
# Generated stubs define modules such as +Rasputin::Kv+, +Rasputin::Lock+ and +Rasputin::Object+.
# The library leaves those names free, and so its code must write +::Object+ for Ruby's class.
module Rasputin
  # Everything in here may change in any version.
  # @api private
  module Internal; end
  private_constant :Internal
end

require_relative "rasputin/version"
require_relative "rasputin/errors"
require_relative "rasputin/value"
require_relative "rasputin/key_results"
require_relative "rasputin/collection_results"
require_relative "rasputin/log_results"
require_relative "rasputin/object_results"
require_relative "rasputin/time_series_results"
Dir[File.join("rasputin", "internal", "*.rb"), base: __dir__].each { |file| require_relative file }
require_relative "rasputin/cursor"
require_relative "rasputin/batch"
require_relative "rasputin/commit"
require_relative "rasputin/transaction"
require_relative "rasputin/future"
require_relative "rasputin/pipeline"
require_relative "rasputin/client_lease"
require_relative "rasputin/held_lock"
require_relative "rasputin/election"
require_relative "rasputin/cache"
require_relative "rasputin/producer"
require_relative "rasputin/group_member"
require_relative "rasputin/log_collection"
require_relative "rasputin/object_collection"
require_relative "rasputin/time_series_collection"
require_relative "rasputin/client/keys"
require_relative "rasputin/client/transactions"
require_relative "rasputin/client/changes"
require_relative "rasputin/client/leases"
require_relative "rasputin/client/recipes"
require_relative "rasputin/client/collections"
require_relative "rasputin/client"
