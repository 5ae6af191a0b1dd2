# frozen_string_literal: true

# This file defines the calls of a client on collections.

module Rasputin
  class Client
    # Managing collections, and reaching those of other types than keys.
    module Collections
      TYPES = { kv: :COLLECTION_TYPE_KV, log: :COLLECTION_TYPE_LOG, object: :COLLECTION_TYPE_OBJECT,
                timeseries: :COLLECTION_TYPE_TIMESERIES, etcd: :COLLECTION_TYPE_ETCD }.freeze
      private_constant :TYPES

      # Creates a collection. It is not an error if one of this name and type exists. That one
      # keeps its own options, and a warning is logged if they differ.
      # @param type [:kv, :log, :object, :timeseries, :etcd] what it holds
      # @option options [Integer] :replication_factor 1, 3, 5 or 7, or 0 for the cluster's default
      # @option options [Integer] :quota_bytes writes are refused beyond this size; 0 is no limit
      # @option options [Numeric] :history_retention the seconds for which old values stay readable
      # @option options [:quorum, :async] :durability +:async+ allows leader-only acknowledgements
      # @option options [Boolean] :real_time_order lets versions follow real time
      # @option options [Hash] :split a range splits beyond +:size_bytes+, +:requests_per_second+,
      #   +:cpu_millicores+, +:read_bytes_per_second+ or +:written_bytes_per_second+
      # @option options [Hash] :placement its +:required_labels+ choose the stores for replicas,
      #   and its +:leader_labels+ those that lead whenever they can
      # @option options [Integer] :partitions how many each stream of a log has, by default 1
      # @option options [Numeric] :retention the seconds for which a log keeps records, and a
      #   keyspace of etcd changes; 0 is for ever
      # @option options [Integer] :retention_bytes a partition is trimmed beyond this size, unless 0
      # @option options [Boolean] :no_record_isolation members of groups get whole batches even
      #   after crashes, and no failures are counted
      # @option options [Numeric] :keep the seconds that readers of a replaced object get to finish
      # @option options [Array<Hash>] :levels the resolutions of time series from fine to coarse,
      #   each with +:interval+ and +:keep+ in seconds, and +:buckets_joined+
      # @option options [Array<String>] :resource_attributes those of OpenTelemetry that are labels
      # @option options [Hash] :keyspace +:slot_number+, +:client_urls+, +:request_bytes_max+ and
      #   +:operations_max+ for the type +:etcd+
      # @return [nil]
      # @raise [AlreadyExistsError] if a collection of another type has the name
      def create_collection(name, type: :kv, timeout: nil, **options)
        type = TYPES.fetch(type) { Internal::Arguments.refuse("type must be one of #{TYPES.keys}") }
        options = Internal::CollectionMessages.fields(options)
        stored = change_collection(:create_collection, name, timeout, type:, options:).collection
        names = Internal::CollectionMessages.unmet(options, stored).join(", ")
        return if names.empty?

        @transport.journal.log(:warn, "the collection #{name} exists already, and keeps its own " \
                                      "#{names}; update it, or choose another name")
        nil
      end

      # Changes those options of {#create_collection} that are given; 0 lifts a limit.
      # @param allow_deletion [Boolean] confirms an update that shortens a retention or the levels
      # @return [nil]
      # @raise [FailedPreconditionError] if that is missing, or if another update changes one of
      #   the options at the same time
      # @raise [NotFoundError] if there is no such collection
      def update_collection(name, allow_deletion: false, timeout: nil, **options)
        allow_deletion = Internal::Arguments.flag(allow_deletion, "allow_deletion")
        fields = Internal::CollectionMessages.changes(options)
        found = read_collection(name, timeout)
        former = Internal::CollectionMessages.options_of(found.collection)
        options = Internal::CollectionMessages.apply(former, fields)
        change_collection(:update_collection, name, timeout, options:, allow_deletion:,
                                                             basis: found.basis)
        nil
      end

      # Describes a collection.
      # @return [CollectionInfo]
      # @raise [NotFoundError] if there is no such collection
      def describe_collection(name, timeout: nil)
        Internal::CollectionMessages.info(read_collection(name, timeout).collection)
      end

      # Describes all collections.
      # @return [CollectionList]
      def list_collections(timeout: nil)
        collections = []
        loop do
          page = collections_after(collections.last&.id || 0, timeout)
          page.collections.each { |one| collections << Internal::CollectionMessages.info(one) }
          break if !page.more || page.collections.empty?
        end
        CollectionList.new(collections:, incomplete: false)
      end

      # Drops a collection with all its data.
      # @return [nil]
      # @raise [NotFoundError] if there is no such collection
      def drop_collection(name, timeout: nil)
        change_collection(:drop_collection, name, timeout)
        nil
      end

      # Names a collection of the type +:log+, without a call.
      # @return [LogCollection]
      def log(name) = LogCollection.new(@transport, name)

      # Names a collection of the type +:object+, without a call.
      # @return [ObjectCollection]
      def objects(name) = ObjectCollection.new(@transport, name)

      # Names a collection of the type +:timeseries+, without a call.
      # @return [TimeSeriesCollection]
      def time_series(name) = TimeSeriesCollection.new(@transport, name)

      private

      def collections_after(after_id, timeout)
        page = @transport.call(Internal::Api::COLLECTION[:list_collections], { after_id: }, timeout)
        return page if page.collections.all? { |one| one.id > after_id }

        raise FailedPreconditionError.new(
          "#{Internal::Failure::UPGRADE_ADVICE}: the node repeats a page",
          code: :failed_precondition, reason: :failed_precondition
        )
      end

      def read_collection(name, timeout)
        fields = { name: Internal::Arguments.text(name, "name") }
        @transport.call(Internal::Api::COLLECTION[:get_collection], fields, timeout)
      end

      def change_collection(method, name, timeout, **fields)
        name = Internal::Arguments.text(name, "name")
        rpc = Internal::Api::COLLECTION[method]
        @transport.call(rpc, { name:, **fields }, timeout, write: true)
      ensure
        @transport.partitioner.forget(name)
      end
    end
  end
end
