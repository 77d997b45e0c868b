import { createHash, randomUUID } from 'node:crypto'
import { pack } from '../../base/transport/wire.ts'
import {
  seemsVolatile,
  type ClosureLinks,
  type JobModules,
  type PackageDependency,
  type SharedHandle,
} from '../../closure/index.ts'
import type { FieldStatistics } from '../plan/inputs/may-match.ts'
import type { PlainScan } from '../plan/inputs/plain-scan.ts'
import { isCalling } from '../plan/graph/calls.ts'
import { isClosureRef } from '../plan/graph/plan-graph.ts'
import type { ClosureRef, PlanNode, Slice } from '../plan/plan.ts'
import type { StorageLevel } from '../plan/storage-level.ts'

/**
 * A *frozen* node is the stage between a lineage and a plan: its files are resolved and its functions captured, but it
 * refers to its parents and closures directly instead of by index. It can therefore be part of any number of plans. A
 * persisted RDD retains its frozen node as a *snapshot*, so that later actions see the same captured values.
 */

/** The mutable attributes of an RDD that affect plans. */
export interface RddMarks {
  /** Distinguishes this RDD from others with the same code. Generated on first use. */
  id?: string
  name?: string
  /** Where computed partitions are cached; not at all when absent. */
  level?: StorageLevel
  /** Shoal has persisted it for one action, so the program never sees two computations of its rows. */
  isTemporary?: true
  /** Fingerprints under which peers may cache it, for unpersist. */
  cachedAs: Set<string>
  /** For a persisted RDD: the node that its first action froze. */
  snapshot?: Snapshot
  /** The number of partitions that the program has asked for, if any. */
  namedPartitions?: number | undefined
  /** For a Delta table: the log's statistics, by file index. They stay at the requester. */
  statistics?: (file: number, field: string) => FieldStatistics | undefined
  /** For a query that only scans stored files. */
  scan?: PlainScan
  /** For a source: the ids of the classes that its rows may have instances of. */
  classes?: ReadonlySet<string>
  /** For `parallelize`: the classes whose instances it has encoded as plain objects. */
  lostClasses?: readonly Function[]
}

export interface Snapshot {
  node: FrozenNode
  /** Until a job has succeeded with it, a failure drops it: the user may then correct what its functions captured. */
  state: 'untried' | 'computed' | 'unpersisted'
  /** If the node is nondeterministic: by partition, the checksum of the rows that tasks have read. */
  checksums?: (number | null)[]
}

export interface GroupModules extends JobModules {
  /** Greater for a later action. */
  serial: number
  /** The ids of the classes that the modules and their copied variables may use. */
  classes: readonly string[]
}

export interface ClosureModules {
  modules?: GroupModules
  /** What else decides the function's results. An earlier shuffle is reused only while this is the same. */
  state?: readonly unknown[]
}

/** A captured function. It gets its id when a plan is made. */
export class FrozenClosure implements ClosureRef {
  readonly kind = 'closure'
  readonly id = -1
  readonly bytes: Uint8Array
  readonly hash: string
  readonly packages: readonly PackageDependency[]
  readonly handles: readonly SharedHandle[]
  /** The keys of `shares` mean the same in all closures of one group. */
  readonly group: symbol
  shares: ClosureLinks | undefined
  /** The nodes of the functions that were passed to `pure()`. Only the optimizer needs them, so `bytes` omits them. */
  pureNodes: readonly number[] = []
  /** The ids of the classes in the zero values that it receives. */
  readonly zeroClasses = new Set<string>()
  /** What workers run first for the functions of its group. */
  readonly modules: GroupModules | undefined
  /** See `ClosureModules`. */
  readonly state: readonly unknown[]

  constructor(
    bytes: Uint8Array,
    group: symbol,
    packages: readonly PackageDependency[],
    handles: readonly SharedHandle[] = [],
    { modules, state = [] }: ClosureModules = {},
  ) {
    this.bytes = bytes
    this.hash = sha256(state.length === 0 ? bytes : pack([bytes, state]))
    this.modules = modules
    this.state = state
    this.group = group
    this.packages = packages
    this.handles = handles
  }
}

/** A plan node without its parents and identity: only the operation that it performs. */
export type Draft = DraftOf<PlanNode>
type DraftOf<Node> = Node extends PlanNode
  ? Omit<Node, 'fingerprint' | 'cached' | 'label' | 'parent' | 'parents'>
  : never

export interface FrozenNode {
  /** Its references to closures are FrozenClosures. */
  readonly draft: Draft
  readonly parents: readonly FrozenNode[]
  /** A hash of everything that determines its data. Nodes with equal fingerprints become one plan node. */
  readonly fingerprint: string
  readonly label: string
  readonly at: string | undefined
  /** Greater than those of its parents. */
  readonly serial: number
  /** The number of nodes on the longest path to it from a source. */
  readonly depth: number
  /** The program has named its number of partitions, for it or for the ancestors from which it takes that number. */
  readonly isPartitionCountNamed: boolean
  /** It, or something that it is computed from, runs a function or a command of the user. */
  readonly runsUserCode: boolean
  /** It, or a source that it is computed from, may skip malformed records or corrupt files. */
  readonly mayDropRecords: boolean
  /** Computing it runs `mapAsync`, `flatMapAsync` or `mapBatches` in the same stage. */
  readonly makesCalls: boolean
  /** Computing it runs a function in the same stage that draws random numbers or reads the clock. */
  readonly isVolatile: boolean
  /** Like `isVolatile`, but it also counts the functions behind cached ancestors, whose partitions may be lost too. */
  readonly isNondeterministic: boolean
  /** See `RddMarks`. */
  readonly classes: ReadonlySet<string> | undefined
  /** For a stored copy: the fingerprint of its original, which stands for it in those of its descendants. */
  readonly copyOf?: string
  /** The marks of the RDDs that this node computes. */
  readonly owners: Set<RddMarks>
  /** Reads the same elements from a checkpoint that was made later. */
  checkpoint?: FrozenNode
  /** Set on a shuffle whose long lineage later plans may omit, because a job has written it. */
  isWritten?: boolean
}

/** Enough of a SHA-256 that no two lineages collide. */
const FINGERPRINT_DIGITS = 32

let serials = 0

/** @param fingerprint Given if peers already cache the partitions under it. */
export function frozenNode(
  draft: Draft,
  parents: readonly FrozenNode[],
  { label, at, marks }: { label: string; at?: string; marks: RddMarks },
  fingerprint?: string,
): FrozenNode {
  const runsUserCode = parents.some(parent => parent.runsUserCode) || hasUserCode(draft)
  // Equal text does not mean equal data: a function may read a clock or a file, or draw random numbers.
  const identity = runsUserCode ? (marks.id ??= randomUUID()) : null
  const content = draft.op === 'parallelize' ? { ...draft, slices: draft.slices.map(sliceHash) } : draft
  fingerprint ??= sha256(contentBytes([content, parents.map(dataFingerprint), identity])).slice(
    0,
    FINGERPRINT_DIGITS,
  )
  const makesCalls = isCalling(draft) || (draft.op !== 'shuffle' && parents.some(callsWhenRead))
  // Queries handle their volatile udfs themselves.
  const isVolatile =
    (draft.op !== 'shuffle' && parents.some(variesWhenRead)) ||
    (runsUserCode && draft.op !== 'fragment' && hasVolatileCode(draft))
  return {
    draft,
    parents,
    fingerprint,
    label,
    at,
    serial: ++serials,
    depth: 1 + parents.reduce((most, { depth }) => Math.max(most, depth), 0),
    isPartitionCountNamed: marks.namedPartitions === draft.partitions || inheritsNamedCount(draft, parents),
    runsUserCode,
    mayDropRecords: 'tolerance' in draft || parents.some(parent => parent.mayDropRecords),
    makesCalls,
    isVolatile,
    isNondeterministic:
      isVolatile || (draft.op !== 'shuffle' && parents.some(parent => parent.isNondeterministic)),
    classes: marks.classes,
    owners: new Set(),
  }
}

function inheritsNamedCount({ op, partitions }: Draft, parents: readonly FrozenNode[]): boolean {
  const named = parents.filter(parent => parent.isPartitionCountNamed)
  if (op === 'union' || op === 'cartesian') return named.length === parents.length
  return named.some(({ draft }) => draft.partitions === partitions)
}

/** Equal for a node and its stored copies, so that shuffles and caches downstream are reused with or without these. */
export function dataFingerprint({ copyOf, fingerprint }: FrozenNode): string {
  return copyOf ?? fingerprint
}

/** Whether each reader of the node makes calls, because no cache or checkpoint has its rows yet. */
export function callsWhenRead(node: FrozenNode): boolean {
  return node.makesCalls && !isKept(node)
}

/** Whether each reader of the node may get other rows. */
export function variesWhenRead(node: FrozenNode): boolean {
  return node.isVolatile && !isKept(node)
}

/** Whether the readers of the node in one action should share a stored copy. */
export function isReadOnce(node: FrozenNode): boolean {
  return callsWhenRead(node) || variesWhenRead(node)
}

function isKept(node: FrozenNode): boolean {
  if (node.checkpoint !== undefined) return true
  return node.owners.values().some(({ snapshot }) => snapshot?.node === node && snapshot.state === 'computed')
}

/** Serializes part of a node with each closure as its hash, so that equal content gives equal bytes. */
export function contentBytes(part: unknown): Uint8Array {
  return pack(withClosures(part, ({ hash }) => hash))
}

/** Deep-copies plain data, and replaces each closure by the result of `replace`. */
export function withClosures(value: unknown, replace: (closure: FrozenClosure) => unknown): unknown {
  if (value instanceof FrozenClosure) return replace(value)
  if (Array.isArray(value)) return value.map(item => withClosures(item, replace))
  if (typeof value !== 'object' || value === null || value instanceof Uint8Array) return value
  const copy: Record<string, unknown> = { ...value }
  for (const key of Object.keys(copy)) copy[key] = withClosures(copy[key], replace)
  return copy
}

function hasUserCode(part: unknown): boolean {
  if (typeof part !== 'object' || part === null || ArrayBuffer.isView(part)) return false
  const isPipe = 'kind' in part && part.kind === 'builtin' && 'name' in part && part.name === 'pipe'
  return isPipe || isClosureRef(part) || Object.values(part).some(hasUserCode)
}

function hasVolatileCode(part: unknown): boolean {
  if (part instanceof FrozenClosure) return seemsVolatile(part.bytes)
  const hasParts = typeof part === 'object' && part !== null && !ArrayBuffer.isView(part)
  return hasParts && Object.values(part).some(hasVolatileCode)
}

/** Memoized, because each action freezes its lineage again and slices may be large. */
const sliceHashes = new WeakMap<Uint8Array, string>()

function sliceHash(slice: Slice): unknown {
  if (!(slice instanceof Uint8Array)) return slice
  return sliceHashes.getOrInsertComputed(slice, () => sha256(slice))
}

function sha256(bytes: Uint8Array): string {
  return createHash('sha256').update(bytes).digest('hex')
}
