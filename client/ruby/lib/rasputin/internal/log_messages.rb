# frozen_string_literal: true

# This file converts between the arguments and results of logs and their messages.

module Rasputin
  module Internal
    # LogCollection and LogReading share it.
    module LogMessages
      module_function

      def records(given)
        (given.is_a?(Array) ? given : [given]).map do |one|
          case one
          when Hash then record(**one)
          when LogRecord then record(**one.to_h.slice(:key, :value, :headers))
          else record(value: one)
          end
        end
      end

      def record(value:, key: nil, headers: nil)
        headers = Arguments.pairs(headers, "headers")&.map do |name, text|
          { name: Arguments.bytes(name.is_a?(Symbol) ? name.name : name, "the name of a header"),
            value: Arguments.bytes(text, "the value of a header") }
        end
        key = Arguments.bytes(key, "key") unless key.nil?
        { key:, value: Arguments.bytes(value, "value"), headers: }
      end

      # Returns the fields of a commit's append in a list, which is empty without records.
      def appends(collection, stream, given, partition)
        fields = { collection: Arguments.text(collection, "collection"),
                   stream: Arguments.bytes(stream, "stream"), records: records(given),
                   partition: Arguments.partition(partition) }
        fields[:records].empty? ? [] : [fields]
      end

      # Takes the fields of a record, and returns its bytes as the limit of a request counts them.
      def size(record)
        headers = record[:headers] && Api::LOG_RECORD.new(headers: record[:headers]).to_proto
        [record[:key], record[:value], headers].compact.sum(&:bytesize)
      end

      def start(after, offset, time, from_end, group)
        start = Arguments.one_of({ after: (positions(after) unless after.nil?),
                                   from_offset: Arguments.number(offset, "from_offset"),
                                   from_time: Arguments.time(time, "from_time", 0),
                                   from_end: Arguments.flag(from_end, "from_end"),
                                   from_group: Arguments.optional_text(group, "from_group") },
                                 optional: true)
        start.transform_keys(after: :positions, from_time: :from_time_ms)
      end

      def positions(given)
        all = given.is_a?(Array) ? given : [given]
        Arguments.refuse("after has no position; pass one, or nil") if all.empty?
        all.map { Arguments.position(_1, "as from_offset") }
      end

      def appended(response, partition)
        AppendResult.new(success: response.success, partition:, early: response.early,
                         first_offset: (response.first_offset unless response.early),
                         version: response.version.nonzero?)
      end

      def records_of(batch, partition, history = nil)
        time = Clock.time_at(batch.time_ms)
        version = batch.version
        batch.records.map.with_index(batch.first_offset) do |record, offset|
          key = record.key
          headers = record.headers.map { |header| [header.name.freeze, header.value.freeze].freeze }
          LogRecord.of(history, partition:, offset:, key: (key unless key.empty?),
                                value: record.value, headers:, time:, version:)
        end
      end

      # Takes a Delivery of the API, and the fields of its request.
      def delivery(message, fields)
        progress = message.progress
        numbers = %i[partition claim expected_offset next_offset].to_h { [_1, progress[_1.name]] }
        Delivery.new(partition: progress.partition, failures: message.failures,
                     records: message.batches.to_a.flat_map { records_of(_1, progress.partition) },
                     position: LogPosition.new(**fields.slice(:collection, :stream, :group),
                                               **numbers))
      end

      def description(pages)
        StreamInfo.new(
          partition_count: pages.first.partition_count,
          partitions: items(pages, "partitions", StreamInfo::Partition),
          positions: items(pages, "positions", StreamInfo::Position),
          claims: items(pages, "claims", StreamInfo::Claim, claim: "number", lease: "lease_id"),
          members: items(pages, "members", StreamInfo::Member, lease: "lease_id")
        )
      end

      # Copies the fields of the type from the messages, where some have other names.
      def items(pages, list, type, **names)
        pages.flat_map { |page| page[list].to_a }.map do |item|
          type.new(**type.members.to_h { |field| [field, item[names.fetch(field, field.name)]] })
        end
      end
    end
  end
end
