const slow = (name: string): string => `test/${name}.slow.test.ts`

/** They build the package, install it and run it. */
const PACKAGE_TESTS = ['dependencies', 'package', 'git-install'].map(name => slow(`e2e/releases/${name}`))

/** The slow tests in the table "Private interfaces" of docs/internals/architecture.md. */
const PRIVATE_INTERFACE_TESTS = [
  'e2e/cli/notebook',
  'e2e/cli/repl',
  'e2e/closure/hosts',
  'e2e/closure/own-modules',
  'e2e/net/lan',
  'e2e/node/peer-lifecycle',
  'e2e/projects/projects',
  'unit/base/garbage',
  'unit/closure/location',
  'unit/net/circuit-relay',
  'unit/net/client-transport',
  'unit/net/libp2p/idle-connections',
  'unit/net/libp2p/idle-timers',
  'unit/net/libp2p/overload',
  'unit/net/libp2p/peer-transport',
  'unit/net/rpc/bulk-connection',
  'unit/node/runs/program-output',
  'unit/rdd/io/parquet-pages',
  'unit/sql/api/row-round-trip',
  'unit/sql/duckdb/ending',
  'unit/sql/udf/throwing-functions',
  'unit/sql/udf/worker-threads',
].map(slow)

/** The tests of the files and folders that no folder of tests mirrors, the most telling first. */
export const UNMIRRORED: ReadonlyMap<string, readonly string[]> = new Map([
  ['package-lock.json', [...PACKAGE_TESTS, ...PRIVATE_INTERFACE_TESTS]],
  ['package.json', PACKAGE_TESTS],
  ['bin', [...PACKAGE_TESTS, slow('e2e/closure/own-modules')]],
  ['scripts/package', [...PACKAGE_TESTS, ...PRIVATE_INTERFACE_TESTS]],
  ['tools/runtime', PACKAGE_TESTS],
])
