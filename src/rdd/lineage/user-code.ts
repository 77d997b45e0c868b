import { ancestry, functionsOf, type Lineage, type LineageFn } from './lineage.ts'

/** Whether computing a lineage calls a function or a command of the user. Without one, a second pass has no side effects. */
export function runsUserCode(target: Lineage): boolean {
  return ancestry(target).some(
    lineage => lineage.marks.checkpoint === undefined && functionsOf(lineage).some(isUsers),
  )
}

function isUsers(fn: LineageFn): boolean {
  return fn.kind !== 'builtin' || fn.name === 'pipe' || (fn.fns ?? []).some(isUsers)
}
