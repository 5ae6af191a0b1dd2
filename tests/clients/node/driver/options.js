// Picks the fields of a command that a call takes, because the library refuses all others [L-41].

const CALL = 'timeoutMs signal';
const SPAN = 'collection prefix start end';
const STATE = 'at stalenessMs atLeastVersion';
const EXPECTED = 'expectedValue expectedVersion expectedAbsent';
const KEPT = 'expiresAfterMs lease keepExpiry';
const WRITE = `${CALL} collection idempotencyKey`;
const SCAN = `${CALL} ${SPAN} ${STATE} readIndex limit snapshot eachPage pageSize`;
const POSITION = 'group partition nextOffset claim expectedOffset';
const LOG_START = 'after fromOffset fromTime fromEnd fromGroup';
const OBJECT_READ = `${CALL} at readIndex`;

const FIELDS = {
  client:
    'endpoints timeoutMs attemptTimeoutMs silenceTimeoutMs certsDir tokenFile tag routing ' +
    'logger interceptors',
  call: CALL,
  collection: 'collection',
  span: SPAN,
  get: `${CALL} ${STATE} collection readIndex`,
  set: `${WRITE} ${KEPT} quorum`,
  cas: `${WRITE} ${KEPT} ${EXPECTED}`,
  delete: WRITE,
  add: `${WRITE} expiresAfterMs`,
  scan: `${SCAN} keysOnly reverse`,
  count: SCAN,
  interval: `${CALL} ${SPAN}`,
  batch: `${CALL} collection readIndex quorum`,
  pipeline: `${CALL} unordered`,
  operation: `type key value amount quorum readIndex ${WRITE} ${STATE} ${KEPT} ${EXPECTED}`,
  guardedSet: `type collection key value ${KEPT}`,
  comparison: 'collection key value version absent present',
  commit: `${CALL} idempotencyKey`,
  transaction: `${WRITE} readOnly collections`,
  stepScan: `${SPAN} limit reverse`,
  stepWrite: `collection idempotencyKey ${KEPT}`,
  stepPosition: `collection stream ${POSITION}`,
  snapshot: `${CALL} holdMs`,
  subscribe: `${CALL} ${SPAN} after afterVersion name byKey keysOnly previous`,
  createSubscriber: `${CALL} ${SPAN} after`,
  listSubscribers: `${CALL} collection`,
  removeSubscriber: `${CALL} collection user`,
  watch: `${CALL} collection`,
  wait: `${CALL} ${SPAN} key after waitMs`,
  campaign: `${CALL} ttlMs waitMs`,
  lock: `${CALL} ttlMs waitMs collection holder`,
  cache: `${CALL} collection prefix bytesMax`,
  cacheWait: 'signal waitMs',
  durable: `${CALL} quorum idempotencyKey`,
  member: `${CALL} group ttlMs processingTimeoutMs limit skipTrimmed`,
  append: `${CALL} quorum idempotencyKey partition spread expectedOffset time`,
  read: `${CALL} ${STATE} ${LOG_START} partition follow limit skipTrimmed`,
  trim: `${CALL} partition before beyondEnd`,
  describe: `${CALL} group at`,
  list: `${CALL} prefix`,
  position: `${CALL} ${POSITION}`,
  join: `${CALL} group lease`,
  claim: `${CALL} group partition lease`,
  release: `${CALL} group partition claim`,
  put: `${CALL} contentType metadata expectedVersion expectedAbsent expiresAfterMs allowEmpty`,
  download: `${OBJECT_READ} offset length`,
  stat: OBJECT_READ,
  objectDelete: `${CALL} expectedVersion`,
  objectList: `${OBJECT_READ} prefix delimiter`,
  cell: 'metric labels time values histogram',
  query: `${CALL} at atLeastVersion conditions from to stepMs quantiles groupBy withBuckets`,
  deleteSeries: `${CALL} dryRun`,
  cells: `${CALL} prefix at`,
};

const pickerOf = (fields) => (command) =>
  Object.fromEntries(fields.split(' ').map((name) => [name, command[name]]));

module.exports = Object.fromEntries(
  Object.entries(FIELDS).map(([call, fields]) => [call, pickerOf(fields)]),
);
