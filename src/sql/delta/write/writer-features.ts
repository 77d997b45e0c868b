import { containsKind } from '../../../rows/types/data-type.ts'
import { sqlRefused } from '../../duckdb/sql-errors.ts'
import type { Protocol } from '../log/actions.ts'
import { APPEND_ONLY, isEnabled } from '../log/properties.ts'
import { dataTypeOf, fieldsByPath, type Field } from '../log/schema.ts'
import type { Snapshot } from '../log/snapshot.ts'
import { typesIn } from './table-schema.ts'

/**
 * Writer protocol checks. They guarantee that no write bypasses a constraint, generated column, change feed or other
 * writer feature that the table uses. Each throws SQL_REFUSED naming the feature.
 */

/** From these versions on, a protocol lists its table features explicitly. */
const LISTING = { minReaderVersion: 3, minWriterVersion: 7 } as const
const DEFAULT_PROTOCOL: Protocol = { minReaderVersion: 1, minWriterVersion: 2 }
const NTZ = 'timestampNtz'
const VECTORS = 'deletionVectors'

/** The features implied by legacy writer versions, each with the first version that implies it. */
const IMPLIED = {
  appendOnly: 2,
  invariants: 2,
  checkConstraints: 3,
  changeDataFeed: 4,
  generatedColumns: 4,
  columnMapping: 5,
  identityColumns: 6,
}

/** Supported, or allowed until `checkWritable` or the reader finds them in use. */
const KNOWN = new Set([
  ...Object.keys(IMPLIED),
  NTZ,
  'vacuumProtocolCheck',
  'allowColumnDefaults',
  VECTORS,
  'variantType',
  'variantType-preview',
])

/** Prefixes of field metadata keys that show a feature in use. */
const OF_FIELDS = {
  'delta.invariants': 'invariants',
  'delta.generationExpression': 'generatedColumns',
  'delta.typeChanges': 'typeWidening',
  'delta.identity.': 'identityColumns',
  CURRENT_DEFAULT: 'allowColumnDefaults',
}

/** Checks only the protocol, which suffices for VACUUM. */
export function checkWriterProtocol({ path, protocol }: Snapshot): void {
  const { minWriterVersion, writerFeatures = [] } = protocol
  if (minWriterVersion > LISTING.minWriterVersion)
    throw unwritable(path, `writer version ${minWriterVersion}`)
  const unknown = writerFeatures.filter(name => !KNOWN.has(name))
  if (unknown.length > 0)
    throw unwritable(path, `the feature${unknown.length > 1 ? 's' : ''} ${unknown.join(', ')}`)
}

/** @param removesRows The write replaces rows. */
export function checkWritable(snapshot: Snapshot, removesRows: boolean): void {
  checkWriterProtocol(snapshot)
  const { path, fields, metadata } = snapshot
  for (const [, field] of fieldsByPath({ type: 'struct', fields })) {
    const keys = Object.keys(field.metadata)
    const [, feature] =
      Object.entries(OF_FIELDS).find(([start]) => keys.some(key => key.startsWith(start))) ?? []
    if (feature !== undefined) throw unwritable(path, `the feature ${feature} (column "${field.name}")`)
    if (typesIn(field.type).includes('void')) throw unwritable(path, `the type void (column "${field.name}")`)
  }
  const constraint = Object.keys(metadata.configuration).find(key => key.startsWith('delta.constraints.'))
  if (constraint !== undefined) throw unwritable(path, `the feature checkConstraints (${constraint})`)
  if (snapshot.mapping !== undefined) throw unwritable(path, 'the feature columnMapping')
  if (isEnabled(metadata, 'delta.enableChangeDataFeed')) throw unwritable(path, 'the feature changeDataFeed')
  if (removesRows && isEnabled(metadata, APPEND_ONLY))
    throw sqlRefused(`${path} has the property delta.appendOnly, so its rows cannot be replaced`)
}

/** Refuses new properties that other writers would ignore under the table's protocol. */
export function checkProperties({ path, protocol }: Snapshot, properties: Record<string, string>): void {
  const hasFeature =
    protocol.writerFeatures?.includes('appendOnly') ?? protocol.minWriterVersion >= IMPLIED.appendOnly
  if (properties[APPEND_ONLY] === 'true' && !hasFeature)
    throw sqlRefused(
      `the protocol of ${path} lacks the feature appendOnly: set ${APPEND_ONLY} with the program that made it`,
    )
}

/** False if a checkpoint would need struct statistics, or transaction versions that the snapshot has rounded. */
export function mayCheckpoint({ metadata: { configuration }, transactions }: Snapshot): boolean {
  return (
    transactions.values().every(({ version }) => Number.isSafeInteger(version)) &&
    configuration['delta.checkpoint.writeStatsAsStruct']?.toLowerCase() !== 'true' &&
    configuration['delta.checkpoint.writeStatsAsJson']?.toLowerCase() !== 'false'
  )
}

/** The lowest protocol for these fields. Undefined if the table has it already. */
export function protocolFor(
  fields: Field[],
  current: Protocol | undefined,
  hasVectors = false,
): Protocol | undefined {
  const protocol = current ?? DEFAULT_PROTOCOL
  const version = protocol.minWriterVersion
  const isListing = version === LISTING.minWriterVersion
  const written = isListing
    ? (protocol.writerFeatures ?? [])
    : Object.entries(IMPLIED).flatMap(([name, since]) => (since <= version ? [name] : []))
  // Spark treats NOT NULL as the feature `invariants`, and refuses a table whose protocol lacks it.
  const hasNotNull = fieldsByPath({ type: 'struct', fields }).some(([, { nullable }]) => !nullable)
  const lacksInvariants = hasNotNull && !written.includes('invariants')
  const writerFeatures = lacksInvariants ? [...written, 'invariants'] : written
  const added = [
    ...(columnNeedingNtz(fields, protocol) === undefined ? [] : [NTZ]),
    ...(hasVectors && !written.includes(VECTORS) ? [VECTORS] : []),
  ]
  if (added.length > 0) {
    const read = protocol.readerFeatures ?? written.filter(name => name === 'columnMapping')
    return { ...LISTING, readerFeatures: [...read, ...added], writerFeatures: [...writerFeatures, ...added] }
  }
  if (!lacksInvariants) return current === undefined ? protocol : undefined
  return isListing ? { ...protocol, writerFeatures } : { ...protocol, minWriterVersion: IMPLIED.invariants }
}

/** The first column with a TIMESTAMP in it, unless the protocol has the feature for that. */
export function columnNeedingNtz(
  fields: readonly Field[],
  { writerFeatures = [] }: Protocol,
): Field | undefined {
  if (writerFeatures.includes(NTZ)) return undefined
  return fields.find(({ type }) => containsKind(dataTypeOf(type), 'timestamp'))
}

function unwritable(table: string, what: string): Error {
  return sqlRefused(
    `${table} uses ${what}, which Shoal cannot write; change it with the program that made it, or copy it with CREATE TABLE … AS`,
  )
}
