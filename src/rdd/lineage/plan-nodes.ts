import { createHash } from 'node:crypto'
import { pack } from '../../base/wire.ts'
import type { NodeId, PlanNode } from '../plan/plan.ts'
import type { Lineage } from './lineage.ts'

/** A node before it has its identity. */
export type Draft = DraftOf<PlanNode>
type DraftOf<Node> = Node extends PlanNode ? Omit<Node, 'fingerprint' | 'cached' | 'label'> : never

/** Enough of a SHA-256 that no two lineages collide. */
const FINGERPRINT_DIGITS = 32

/**
 * The nodes of a plan that is being made, parents first. Each is known by a fingerprint over everything that decides its data, so
 * that equal parts of a lineage become one node, and peers know again what they keep.
 */
export class PlanNodes {
  readonly all: PlanNode[] = []
  readonly #hashOf: (closure: number) => string
  readonly #byFingerprint = new Map<string, NodeId>()

  /** @param hashOf Of a closure, by its index in the plan. */
  constructor(hashOf: (closure: number) => string) {
    this.#hashOf = hashOf
  }

  /** Its id, or that of an equal node: one shuffle serves both. */
  add(
    draft: Draft,
    { label, at }: Pick<Lineage, 'label' | 'at'>,
    fingerprint = this.#fingerprint(draft),
  ): NodeId {
    const known = this.#byFingerprint.get(fingerprint)
    if (known !== undefined) return known
    const id = this.all.length
    const cached = draft.op === 'kept'
    this.all.push({ ...draft, fingerprint, cached, label, ...(at !== undefined && { at }) })
    this.#byFingerprint.set(fingerprint, id)
    return id
  }

  /** Ids of nodes and closures depend on the plan, so their hashes stand for them. */
  #fingerprint(draft: Draft): string {
    const content: Record<string, unknown> = { ...draft }
    switch (draft.op) {
      case 'parallelize':
        content['slices'] = draft.slices.map(slice => sha256(slice))
        break
      case 'range':
      case 'textFile':
      case 'files':
      case 'kept':
        break
      case 'steps':
      case 'coalesce':
      case 'prune':
      case 'shuffle':
        content['parent'] = this.all[draft.parent]!.fingerprint
        break
      case 'union':
      case 'cogroup':
      case 'zip':
      case 'cartesian':
      case 'fragment':
        content['parents'] = draft.parents.map(parent => this.all[parent]!.fingerprint)
        break
    }
    return sha256(pack(this.#hashed(content))).slice(0, FINGERPRINT_DIGITS)
  }

  /** A copy with closures named by their hashes. */
  #hashed(value: unknown): unknown {
    if (Array.isArray(value)) return value.map(item => this.#hashed(item))
    if (typeof value !== 'object' || value === null || value instanceof Uint8Array) return value
    if ('kind' in value && value.kind === 'closure' && 'id' in value) return this.#hashOf(value.id as number)
    return Object.fromEntries(Object.entries(value).map(([key, item]) => [key, this.#hashed(item)]))
  }
}

function sha256(bytes: Uint8Array): string {
  return createHash('sha256').update(bytes).digest('hex')
}
