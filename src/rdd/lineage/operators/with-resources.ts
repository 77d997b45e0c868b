import { checkedResources, type Resources } from '../../../base/resources.ts'
import { invalid } from '../arguments.ts'
import { origin } from '../builders.ts'
import type { Lineage } from '../lineage.ts'
import type { Operand } from '../operand.ts'

/** Adds a separate node, so that the parent's other children are unaffected. @throws PLAN_INVALID */
export function withResources(parent: Operand, given: Resources): Lineage {
  const resources = checkedResources(given, reason => invalid(`withResources(): ${reason}`))
  return { op: 'resources', ...origin('withResources'), parent: parent.lineage, resources }
}
