import { deserializeClosure } from '../../../closure/index.ts'
import { encodeRows } from '../../../rows/index.ts'
import { resolveFunction } from '../../engine/builtins.ts'
import { partitionFunction } from '../../engine/builtins/partition-function.ts'
import { steps, VALUES } from '../../lineage/builders.ts'
import { builtin, type UserFunction } from '../../lineage/lineage.ts'
import { actionFn } from '../../lineage/operand.ts'
import { foldInOrder, resultPartitions } from '../../lineage/requester.ts'
import type { FunctionRef } from '../../plan/plan.ts'
import { KeyedMap } from '../../../rows/values/keyed-map.ts'
import { derived, type Dataset, type Pair } from '../dataset.ts'
import { collect } from './result-actions.ts'
import { frozen, partialRows, run, type ActionOptions, type ResultAction } from '../run.ts'

/** Actions on pairs. Keys are compared by content. */

export async function collectAsMap<K, V>(dataset: Dataset, options: ActionOptions = {}): Promise<Map<K, V>> {
  const map = new KeyedMap<K, V>()
  const pairs = await run(dataset, { ...collect<Pair<K, V>>(), name: 'collectAsMap' }, options)
  for (const [key, value] of pairs) map.set(key, value)
  return map.toMap()
}

export async function lookup<V>(dataset: Dataset, key: unknown, options: ActionOptions = {}): Promise<V[]> {
  const name = 'lookup'
  const matching = { op: 'filter', fn: builtin('pairKeyEquals', [], [encodeRows([key])]) } as const
  const values = derived(dataset, steps(dataset.lineage, name, [matching, VALUES]))
  const plan = await frozen(values, { kind: 'collect' }, options)
  const { partitioner } = plan.nodes.at(-2)!
  if (partitioner !== undefined) {
    const resolve = (ref: FunctionRef) =>
      resolveFunction(
        ref,
        ({ id, links }) => deserializeClosure(plan.closures[id]!, { links }) as UserFunction,
        name,
      )
    plan.only = [partitionFunction(partitioner, resolve)(key)]
  }
  const out: V[] = []
  await foldInOrder(partialRows(values, plan, name, options), resultPartitions(plan), rows => {
    for (const row of rows) out.push(row as V)
  })
  return out
}

export async function reduceByKeyLocally<K, V>(
  dataset: Dataset,
  fn: (left: V, right: V) => V,
  options: ActionOptions = {},
): Promise<Map<K, V>> {
  const name = 'reduceByKeyLocally'
  const action: ResultAction<KeyedMap<K, { value: V }>, Pair<K, V>[]> = {
    name,
    partial: { kind: 'partition', fn: builtin('reduceByKey', [actionFn(dataset, fn, name)]) },
    start: () => new KeyedMap(),
    merge(reduced, some) {
      for (const [key, value] of some) {
        const known = reduced.get(key)
        if (known === undefined) reduced.set(key, { value })
        else known.value = fn(known.value, value)
      }
      return reduced
    },
  }
  const reduced = await run(dataset, action, options)
  return new Map(reduced.entries().map(([key, { value }]) => [key, value]))
}
