// Where an attempt goes, and as whom.

package rasputin.client;

/** The choice for one attempt. The turn counts how often the client had moved on before. */
record Route(Node node, long turn, Credentials credentials) {}
