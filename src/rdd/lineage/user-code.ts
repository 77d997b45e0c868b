import { ancestry, type Lineage, type LineageFn } from './lineage.ts'

/** Whether computing a lineage calls a function or a command of the user. Without one, a second pass has no side effects. */
export function runsUserCode(target: Lineage): boolean {
  return ancestry(target).some(
    lineage => lineage.marks.checkpoint === undefined && functionsOf(lineage).some(isUsers),
  )
}

function functionsOf(lineage: Lineage): LineageFn[] {
  if (lineage.op === 'steps') return lineage.steps.map(step => (step.op === 'sort' ? step.by : step.fn))
  if (lineage.op === 'zip') return [lineage.fn]
  if (lineage.op !== 'combine') return []
  const { combine } = lineage
  if (combine.kind === 'aggregate') return [combine.create, combine.mergeValue, combine.mergeCombiners]
  return combine.kind === 'reduce' ? [combine.fn] : []
}

function isUsers(fn: LineageFn): boolean {
  return fn.kind !== 'builtin' || fn.name === 'pipe' || (fn.fns ?? []).some(isUsers)
}
