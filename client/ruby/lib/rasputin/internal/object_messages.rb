# frozen_string_literal: true

# This file converts between the arguments and results of objects and their messages.

module Rasputin
  module Internal
    # ObjectCollection and Download share it.
    module ObjectMessages
      module_function

      def options(content_type, metadata, expires_in, expected_version:, expected_absent:)
        conditions = { expected_version: Arguments.version(expected_version, "expected_version"),
                       expected_absent: Arguments.flag(expected_absent, "expected_absent") }
        { attributes: { content_type: Arguments.optional_text(content_type, "content_type"),
                        metadata: Arguments.texts(metadata, "metadata") },
          expires_after_ms: Arguments.expiry(expires_in),
          **Arguments.one_of(conditions, optional: true) }
      end

      def put(response)
        success = response.success
        PutResult.new(success:, version: response.version.nonzero?,
                      size: (response.size if success), crc32c: (response.crc32c if success))
      end

      def entries(page)
        folders = page.folders.map { |name| ObjectFolder.new(name:) }
        (page.objects.map { |object| info(object) } + folders).sort_by(&:name)
      end

      def info(info)
        content_type = info.attributes&.content_type
        metadata = info.attributes&.metadata
        ObjectInfo.new(name: info.name, version: info.version, size: info.size, crc32c: info.crc32c,
                       content_type: (content_type unless content_type&.empty?),
                       metadata: metadata.to_h.transform_values(&:freeze),
                       expires: info.expires.nonzero?)
      end
    end
  end
end
