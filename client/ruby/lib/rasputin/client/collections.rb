# frozen_string_literal: true

# This file defines the calls of a client on collections.

module Rasputin
  class Client
    # Creating and dropping collections, and reaching those of other types than keys.
    module Collections
      TYPES = { kv: :COLLECTION_TYPE_KV, log: :COLLECTION_TYPE_LOG, object: :COLLECTION_TYPE_OBJECT,
                timeseries: :COLLECTION_TYPE_TIMESERIES, etcd: :COLLECTION_TYPE_ETCD }.freeze
      private_constant :TYPES

      # Creates a collection. It is not an error if one of this name and type exists.
      # @param type [:kv, :log, :object, :timeseries, :etcd] what it holds
      # @param partitions [Integer, nil] how many partitions each stream of a log has, by default 1
      # @return [nil]
      # @raise [AlreadyExistsError] if a collection of another type has the name
      def create_collection(name, type: :kv, partitions: nil, timeout: nil)
        type = TYPES.fetch(type) { Internal::Arguments.refuse("type must be one of #{TYPES.keys}") }
        partitions = Internal::Arguments.number(partitions, "partitions", 1, 1024)
        change_collection(:create_collection, name, timeout, type:, options: { partitions: })
      end

      # Drops a collection with all its data.
      # @return [nil]
      # @raise [NotFoundError] if there is no such collection
      def drop_collection(name, timeout: nil) = change_collection(:drop_collection, name, timeout)

      # Names a collection of the type +:log+, without a call.
      # @return [LogCollection]
      def log(name) = LogCollection.new(@transport, @partitioner, name)

      # Names a collection of the type +:object+, without a call.
      # @return [ObjectCollection]
      def objects(name) = ObjectCollection.new(@transport, name)

      # Names a collection of the type +:timeseries+, without a call.
      # @return [TimeSeriesCollection]
      def time_series(name) = TimeSeriesCollection.new(@transport, name)

      private

      def change_collection(method, name, timeout, **fields)
        name = Internal::Arguments.text(name, "name")
        rpc = Internal::Api::COLLECTION[method]
        @transport.call(rpc, { name:, **fields }, timeout, write: true)
        nil
      ensure
        @partitioner.forget(name)
      end
    end
  end
end
