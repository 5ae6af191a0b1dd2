# frozen_string_literal: true

# This file reads who holds a certificate.

module Rasputin
  module Internal
    # The holder is named by a URI, as docs/operate/security.md says.
    module Certificates
      URI_TAG = 6
      NODE = %r{\Aspiffe://[^/]+/node\z}

      module_function

      def uris(certificate)
        names = certificate.extensions.find { |extension| extension.oid == "subjectAltName" }
        return [] unless names

        OpenSSL::ASN1.decode(names.value_der).select { |name| name.tag == URI_TAG }.map(&:value)
      end

      def node?(pem)
        names = uris(OpenSSL::X509::Certificate.new(pem))
        names.size == 1 && NODE.match?(names.first)
      rescue OpenSSL::OpenSSLError
        false
      end
    end
  end
end
