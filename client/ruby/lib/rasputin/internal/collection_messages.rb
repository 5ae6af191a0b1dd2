# frozen_string_literal: true

# This file converts between the settings of a collection and their messages.

module Rasputin
  module Internal
    # A table gives the kind of each setting. A Hash is an inner message, and an Array a list.
    module CollectionMessages
      SETTINGS = {
        replication_factor: :small, history_retention: :seconds, real_time_order: :flag,
        durability: :durability, quota_bytes: :large, retention: :seconds,
        retention_bytes: :large, partitions: :partitions, keep: :seconds,
        no_record_isolation: :flag,
        split: { size_bytes: :large, requests_per_second: :large, cpu_millicores: :large,
                 read_bytes_per_second: :large, written_bytes_per_second: :large },
        placement: { required_labels: :labels, leader_labels: :labels },
        levels: [{ interval: :seconds, keep: :seconds, buckets_joined: :small }],
        resource_attributes: [:text],
        keyspace: { slot_number: :small, client_urls: [:text], request_bytes_max: :large,
                    operations_max: :small }
      }.freeze
      DURABILITIES = { quorum: :DURABILITY_QUORUM, async: :DURABILITY_ASYNC }.freeze

      module_function

      # Checks the settings that are not nil, and returns their fields.
      def fields(given, table = SETTINGS, what = "the options")
        Arguments.wrong_type(what, "a Hash", given) unless given.is_a?(Hash)
        unknown = given.keys - table.keys
        raise ArgumentError, "unknown keywords #{unknown}; known are #{table.keys}" if unknown.any?

        given.compact.to_h do |name, value|
          [field_name(name, table[name]), field(value, table[name], name)]
        end
      end

      # Does the same for an update, where nil for a number could mean both "keep" and "switch off".
      def changes(given)
        given.each do |name, value|
          next unless value.nil? && %i[small large seconds].include?(SETTINGS[name])

          raise TypeError, "#{name} must not be nil; leave it out to keep it, or give 0 to reset it"
        end
        fields(given)
      end

      # Names the fields that are not 0, and have another value in the collection.
      def unmet(fields, collection)
        stored = options_of(collection)
        stored.durability = :DURABILITY_QUORUM if stored.durability == :DURABILITY_UNSPECIFIED
        differing(stored.class.new(fields), stored)
      end

      def differing(asked, stored)
        blank = asked.class.new
        asked.class.descriptor.map(&:name).flat_map do |name|
          value = asked[name]
          own = (stored || blank)[name]
          next differing(value, own) if value.class.respond_to?(:descriptor)

          value == blank[name] || value == own ? [] : [name]
        end
      end

      # Changes a message in place, so that it keeps the fields of newer servers too.
      def apply(message, fields)
        changed = message.class.new(fields)
        fields.each do |name, value|
          inner = message[name.name]
          next apply(inner, value) if inner.class.respond_to?(:descriptor)

          message.public_send("#{name}=", changed[name.name])
        end
        message
      end

      def options_of(collection)
        collection.options || Api.message("rasputin.type.v1.CollectionOptions").new
      end

      def info(collection)
        type = collection.type.to_s[/\ACOLLECTION_TYPE_(\w+)/, 1] || "unknown"
        CollectionInfo.new(id: collection.id, name: collection.name, type: type.downcase.to_sym,
                           ready: collection.ready, dropping: collection.dropping,
                           over_quota: collection.over_quota,
                           options: settings(options_of(collection), SETTINGS))
      end

      def field_name(name, kind) = kind == :seconds ? :"#{name}_ms" : name

      def field(given, kind, name)
        case kind
        when Hash then fields(given, kind, name)
        when Array then Array(given).map { |item| field(item, kind.first, name) }
        when :small then Arguments.number(given, name, 0, Arguments::UINT32_MAX)
        when :large then Arguments.number(given, name)
        when :partitions then Arguments.number(given, name, 1, 1024)
        when :seconds then Arguments.milliseconds(given, name)
        when :flag then Arguments.flag(given, name) || false
        when :text then Arguments.text(given, name)
        when :labels then Arguments.texts(given, name)
        else DURABILITIES.fetch(given) { Arguments.refuse("durability must be :quorum or :async") }
        end
      end

      def settings(message, table)
        table.to_h do |name, kind|
          [name, setting(message[field_name(name, kind).name], kind).freeze]
        end
      end

      def setting(field, kind)
        case kind
        when Hash then field && settings(field, kind)
        when Array then field.map { |item| setting(item, kind.first).freeze }
        when :partitions then field.nonzero?
        when :seconds then field / 1000.0
        when :labels then field.to_h
        when :durability then DURABILITIES.key(field)
        else field
        end
      end
    end
  end
end
