import type { AbortOptions } from '../../../base/time/deadline.ts'
import { derived, type Dataset } from '../../../rdd/dataset/dataset.ts'
import { sketch } from '../../../rdd/dataset/run.ts'
import type { CheckedCalls } from '../../../rdd/engine/builtins/result-builtins.ts'
import { steps } from '../../../rdd/lineage/builders.ts'
import { builtin, type Lineage, type LineageFn } from '../../../rdd/lineage/lineage.ts'
import { isCalling } from '../../../rdd/plan/graph/calls.ts'
import type { ResultRules } from '../../../rdd/plan/result-rules.ts'

/** Rewrites the last operators of a dataset, so that they give checked groups of results instead of rows. */

type Link = Lineage & { op: 'steps' | 'resources' }
type Builtin = LineageFn & { kind: 'builtin' }

export interface CheckedLineage {
  groups: Lineage
  /** Goes on with the calls of those cached groups that have turned out to be odd. Absent unless the last operator can. */
  resume?: ((cached: Lineage, rules: ResultRules) => Lineage) | undefined
}

export async function checkedLineage(
  dataset: Dataset,
  batchRows: Lineage,
  rules: ResultRules,
  { signal }: AbortOptions,
): Promise<CheckedLineage> {
  const chain: Link[] = []
  let lineage = dataset.lineage
  for (; lineage !== batchRows && isLink(lineage); lineage = lineage.parent) chain.unshift(lineage)
  const last = chain.findLast(({ op }) => op === 'steps')
  const isDirect = ['mapAsync', 'flatMapAsync'].includes(callsOf(last)?.name ?? '')
  // Calls may end early only where each input is a key of its own, or a key would be stored with a part of its rows.
  let keepsResults = lineage === batchRows
  let resume: CheckedLineage['resume']
  for (const [at, link] of chain.entries()) {
    const calls = callsOf(link)
    if (calls === undefined) lineage = copyOf(link, lineage)
    else {
      const original = (await sketch(derived(dataset, link), { signal })).nodes.at(-1)!.fingerprint
      const checked =
        isDirect && link === last ? { rules: JSON.stringify(rules), isResumed: false } : undefined
      lineage = copyOf(link, lineage, rewritten(calls, { keepsResults, original }, checked))
      if (checked !== undefined)
        resume = (cached, stricter) => {
          const odd = steps(cached, link.label, [{ op: 'filter', fn: builtin('repeatableResults') }])
          const fn = rewritten(calls, {}, { rules: JSON.stringify(stricter), isResumed: true })
          return chain.slice(at + 1).reduce((parent, later) => copyOf(later, parent), copyOf(link, odd, fn))
        }
    }
    keepsResults &&= isOneToOne(link)
  }
  if (isDirect) return { groups: lineage, resume }
  const fn = builtin('checkResults', [], [JSON.stringify(rules)])
  return { groups: steps(lineage, 'newRows', [{ op: 'stream', fn }]) }
}

/** Whether a node runs in the task of its parent, treats rows independently, and has no stored rows that a copy would miss. */
function isLink(lineage: Lineage): lineage is Link {
  const { level, checkpoint } = lineage.marks
  if (level !== undefined || checkpoint !== undefined) return false
  if (lineage.op !== 'steps') return lineage.op === 'resources'
  return (
    isCalling(lineage) || lineage.steps.every(({ op }) => op === 'map' || op === 'filter' || op === 'flatMap')
  )
}

function isOneToOne(link: Link): boolean {
  if (link.op === 'resources' || callsOf(link)?.name === 'mapAsync') return true
  return link.steps.every(({ op }) => op === 'map' || op === 'filter')
}

function callsOf(link: Link | undefined): Builtin | undefined {
  const step = link?.op === 'steps' && isCalling(link) ? link.steps[0] : undefined
  return step?.op === 'stream' && step.fn.kind === 'builtin' ? step.fn : undefined
}

function rewritten(
  { name, fns = [], args = [] }: Builtin,
  policy: object,
  checked?: CheckedCalls,
): LineageFn {
  const called = builtin('withPolicy', fns.slice(0, 1), [policy])
  return builtin(name, [called, ...fns.slice(1)], checked === undefined ? args : [...args, checked])
}

/** @param fn Replaces the function of an operator that makes calls. */
function copyOf(link: Link, parent: Lineage, fn?: LineageFn): Lineage {
  if (fn === undefined && parent === link.parent) return link
  const copy = { ...link, parent, marks: { cachedAs: new Set<string>() } }
  return copy.op === 'steps' && fn !== undefined ? { ...copy, steps: [{ op: 'stream', fn }] } : copy
}
