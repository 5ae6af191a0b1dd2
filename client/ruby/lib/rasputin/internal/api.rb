# frozen_string_literal: true

# This file makes the message classes from the descriptor file, and names the methods of the API.

module Rasputin
  module Internal
    # The classes live in a pool of their own, so a program may load generated stubs as well.
    module Api
      POOL = Google::Protobuf::DescriptorPool.new
      FILES = Google::Protobuf::FileDescriptorSet.decode(
        File.binread(File.expand_path("../api.binpb", __dir__))
      ).file.to_a.freeze
      FILES.each { |file| POOL.add_serialized_file(file.to_proto) }

      # Protobuf 3.21 can only show a message within another one if its class exists and is held.
      MESSAGES = FILES.flat_map { |file| file.message_type.map { "#{file.package}.#{_1.name}" } }
                      .to_h { |name| [name, POOL.lookup(name).msgclass] }.freeze

      def self.message(name) = MESSAGES.fetch(name)

      # One method of a service.
      class Rpc
        attr_reader :path

        def initialize(package, service, name)
          @path = "/rasputin.#{package}.v1.#{service}Service/#{name}".freeze
          @request = Api.message("rasputin.#{package}.v1.#{name}Request")
          @response = Api.message("rasputin.#{package}.v1.#{name}Response")
        end

        # Takes the fields as a Hash, in which nil stands for a field that is not set.
        def encode(fields) = Limits.request(@request.encode(@request.new(fields)))

        def decode_request(bytes) = @request.decode(bytes)

        # Returns the response, or a Failure if the bytes are none.
        def decode(bytes)
          @response.decode(bytes)
        rescue Google::Protobuf::ParseError
          Failure.new(:internal, nil, "the answer of the node cannot be decoded")
        end
      end

      def self.service(package, service, names)
        names.to_h do |name|
          [name, Rpc.new(package, service, name.to_s.split("_").map(&:capitalize).join)]
        end.freeze
      end

      STATUS = message("google.rpc.Status")
      ERROR_DETAIL = message("rasputin.v1.ErrorDetail")
      OPERATION_ERROR = message("rasputin.kv.v1.OperationError")
      LOG_RECORD = message("rasputin.log.v1.Record")

      KV = service("kv", "Kv", %i[get set cas delete scan delete_interval batch pipeline])
      # These calls go to the leader of their key [L-17].
      ROUTED = KV.values_at(:get, :set, :cas, :delete).freeze
      TXN = service("txn", "Txn", %i[commit snapshot await_turn])
      CHANGE = service("change", "Change", %i[subscribe watch create_subscriber acknowledge
                                              list_subscribers remove_subscriber])
      LEASE = service("lease", "Lease", %i[grant keep_alive revoke get list])
      LOCK = service("lock", "Lock", %i[acquire])
      LOG = service("log", "Log", %i[append produce read trim describe list set_position join claim
                                     release poll])
      OBJECT = service("object", "Object", %i[put get stat delete list begin_upload put_piece
                                              prolong_upload publish abort_upload])
      TIMESERIES = service("timeseries", "Timeseries",
                           %i[record query scan list_metrics delete_series])
      DIRECTORY = service("admin", "Directory", %i[lookup_range])
      COLLECTION = service("admin", "Collection",
                           %i[create_collection get_collection list_collections update_collection
                              drop_collection])

      # Returns the collection and the key at whose leader a call is served best, or nil [L-17].
      def self.target_of(rpc, fields)
        return fields if ROUTED.include?(rpc)

        pivot = fields[:operations]&.first if fields[:within_run]
        { collection: pivot[:collection], **pivot[:get] } if pivot
      end
    end
  end
end
