import { vi } from 'vitest'
import { LocalRunner } from '../../../../src/rdd/local/local-runner.ts'
import type { Plan } from '../../../../src/rdd/plan/plan.ts'

/** Until disposal, local jobs run as plans of DuckDB 1.5. `plans` collects them. */
export function runAsFormer(): Disposable & { plans: Plan[] } {
  const plans: Plan[] = []
  // oxlint-disable-next-line typescript/unbound-method -- It is called with the runner.
  const { run } = LocalRunner.prototype
  const spy = vi.spyOn(LocalRunner.prototype, 'run').mockImplementation(function (plan, options) {
    const nodes = plan.nodes.map(node => {
      if (node.op !== 'fragment') return node
      const settings = { ...node.fragment.settings, version: '1.5.6' }
      return { ...node, fragment: { ...node.fragment, settings } }
    })
    plans.push({ ...plan, nodes })
    return run.call(this, plans.at(-1)!, options)
  })
  return { plans, [Symbol.dispose]: () => spy.mockRestore() }
}
