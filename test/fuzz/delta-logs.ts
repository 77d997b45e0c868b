import { below, pick, type Random } from '../../src/base/random.ts'
import { actionsOf } from '../../src/sql/delta/log/actions.ts'
import { duckTypeOf } from '../../src/sql/delta/log/schema.ts'
import { LogReplay, pathsOf } from '../../src/sql/delta/log/snapshot.ts'
import { dataFilesOf } from '../../src/sql/delta/read/data-files.ts'
import { statisticsOf } from '../../src/sql/delta/read/statistics.ts'
import { damaged, strange } from './fuzz-input.ts'
import { acceptsOrRefuses, type FuzzTarget } from './target.ts'

const TYPES = [
  'long',
  'double',
  'string',
  'boolean',
  'date',
  'timestamp',
  'timestamp_ntz',
  'decimal(9,2)',
  'binary',
]
const VALUES = [
  '1',
  '-0.5',
  '1e999999999',
  'NaN',
  'true',
  '2025-02-30',
  '2025-01-31 10:00:00',
  '2025-01-31T10:00:00+99:00',
]
const STRANGE = [
  -1,
  0,
  1.5,
  3,
  2 ** 64,
  '',
  '%',
  '../a',
  '__proto__',
  'name',
  'id',
  null,
  true,
  [],
  {},
  ...TYPES,
  ...VALUES,
]

function field(name: string, type: unknown, id: number): object {
  const metadata = { 'delta.columnMapping.id': id, 'delta.columnMapping.physicalName': name }
  return { name, type, nullable: true, metadata }
}

/** A commit with each kind of action. Its schema, its statistics or the actions themselves may be mutated. */
function commitOf(random: Random): string {
  const json = (value: object): string =>
    JSON.stringify(below(random, 5) === 0 ? strange(random, value, STRANGE) : value)
  const nested = { type: 'struct', fields: [field('a', pick(random, TYPES), 4)] }
  const map = { type: 'map', keyType: 'string', valueType: nested, valueContainsNull: true }
  const fields = [
    field('part', pick(random, TYPES), 1),
    field('value', pick(random, TYPES), 2),
    field('list', { type: 'array', elementType: map, containsNull: true }, 3),
  ]
  const features = ['columnMapping', 'deletionVectors', 'timestampNtz']
  const bounds = (): object => ({ value: pick(random, [1, ...VALUES]) })
  const file = {
    path: 'a%20b.parquet',
    partitionValues: { part: pick(random, [null, ...VALUES]) },
    size: 100,
    modificationTime: 1,
    dataChange: true,
    stats: json({ numRecords: 2, minValues: bounds(), maxValues: bounds(), nullCount: { value: 0 } }),
    deletionVector: {
      storageType: 'u',
      pathOrInlineDv: 'ab^-aqEH.-t@S}K{vb[*k^',
      offset: 1,
      sizeInBytes: 36,
      cardinality: 1,
    },
  }
  const metaData = {
    id: 'table',
    format: { provider: 'parquet', options: {} },
    schemaString: json({ type: 'struct', fields }),
    partitionColumns: ['part'],
    configuration: { 'delta.columnMapping.mode': pick(random, ['none', 'name', 'id']) },
  }
  return [
    {
      protocol: {
        minReaderVersion: 3,
        minWriterVersion: 7,
        readerFeatures: features,
        writerFeatures: features,
      },
    },
    { metaData },
    { txn: { appId: 'load', version: 1 } },
    { remove: { ...file, path: 'old.parquet' } },
    { add: file },
  ]
    .map(json)
    .join('\n')
}

/** A mutated log is rejected with BAD_CONTENT, or gives a snapshot whose types, paths and statistics can be read. */
export const deltaLogs: FuzzTarget = {
  name: 'delta-logs',
  async play(random) {
    const commit = Buffer.from(commitOf(random))
    const content = below(random, 4) === 0 ? damaged(random, commit) : commit
    await acceptsOrRefuses(Buffer.from(content).toString(), ['BAD_CONTENT'], () => {
      const replay = new LogReplay('/t')
      replay.apply(actionsOf('/t/_delta_log/0.json', content))
      const snapshot = replay.finish(0, undefined)
      for (const { type } of snapshot.fields) duckTypeOf(type)
      for (const removed of snapshot.tombstones.values()) pathsOf('/t', removed)
      for (const { add } of dataFilesOf(snapshot)) {
        pathsOf('/t', add)
        for (const each of snapshot.fields) statisticsOf(each)(add)
      }
    })
  },
}
