# frozen_string_literal: true

# This file builds the fields of operations on keys, which all kinds of calls share.

module Rasputin
  module Internal
    # Each method checks its arguments, and returns a new Hash of fields. It leaves out what is not
    # set, because each field costs time in a pipeline.
    module Operations
      module_function

      def key(key) = { key: Arguments.key(key) }

      def reading(at, max_staleness, read_index, at_least_version)
        return {} if at.nil? && max_staleness.nil? && !read_index && at_least_version.nil?

        { at: Arguments.version(at, "at"), consistency: Arguments.consistency(read_index),
          staleness_max_ms: Arguments.milliseconds(max_staleness, "max_staleness"),
          at_least_version: Arguments.number(at_least_version, "at_least_version") }.compact
      end

      def set(key, value, expires_in, lease, keep_expiry: false)
        fields = { key: Arguments.key(key), value: Arguments.value(value) }
        fields[:expires_after_ms] = Arguments.expiry(expires_in) unless expires_in.nil?
        fields[:lease_id] = Arguments.lease(lease) unless lease.nil?
        keep_expiry ? keeping_expiry(fields, keep_expiry) : fields
      end

      def keeping_expiry(fields, given)
        Arguments.flag(given, "keep_expiry")
        return fields.update(keep_expiry: true) unless fields[:lease_id]

        Arguments.refuse("keep_expiry keeps the key's own lease; leave out lease")
      end

      def cas(key, value, expires_in, lease, keep_expiry:, expected_value:, expected_version:,
              expected_absent:)
        conditions = {
          expected_value: Arguments.optional_value(expected_value, "expected_value"),
          expected_version: Arguments.version(expected_version, "expected_version"),
          expected_absent: Arguments.flag(expected_absent, "expected_absent")
        }
        set(key, value, expires_in, lease, keep_expiry:).update(Arguments.one_of(conditions))
      end

      def comparison(key, collection, value:, version:, absent:, present:)
        if key.is_a?(Guard)
          given = [collection, value, version, absent, present].any?
          return given ? Arguments.refuse("a guard takes no further arguments") : key.to_h
        end

        conditions = { value: Arguments.optional_value(value, "value"),
                       version: Arguments.version(version, "version"),
                       absent: Arguments.flag(absent, "absent"),
                       present: Arguments.flag(present, "present") }
        { collection: Arguments.collection(collection), key: Arguments.key(key),
          **Arguments.one_of(conditions) }
      end

      def interval(collection, start, stop, entries)
        Arguments.list(entries, "entries")
        rows = entries.map { |entry| { key: entry.key, version: entry.version } }.to_a
        { collection:, key: start, interval: { end: stop, rows: } }
      end

      # Takes a LogPosition alone, or the arguments of #position.
      def any_position(stream, next_offset, **fields)
        unless stream.is_a?(LogPosition)
          return position(stream, next_offset, partition: nil, claim: nil, expected_offset: nil,
                                               **fields)
        end

        Arguments.refuse("a position takes no further arguments") if next_offset || fields.any?
        stream.to_h.tap { InHand.note_given(_1) }
      end

      def position(stream, next_offset, collection:, group:, partition:, claim:, expected_offset:)
        InHand.note_given({ collection:, stream:, group:, partition:, claim: })
        { collection: Arguments.text(collection, "collection"),
          stream: Arguments.bytes(stream, "stream"), partition: Arguments.partition(partition),
          group: Arguments.text(group, "group"), claim: Arguments.number(claim, "claim"),
          next_offset: Arguments.number(Arguments.required(next_offset, "next_offset"),
                                        "next_offset"),
          expected_offset: Arguments.number(expected_offset, "expected_offset") }
      end
    end
  end
end
