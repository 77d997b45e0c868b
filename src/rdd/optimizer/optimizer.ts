import type { Plan } from '../plan/plan.ts'

/** Rewrites the plans of one context so that they read only what their functions use. */
export class Optimizer {
  /** The plan to run: `plan` itself if nothing is pruned. Node ids and partitions stay as they are. */
  optimize(plan: Plan): Plan {
    return plan
  }

  /** The same, for a plan that will not run. */
  preview(plan: Plan): Plan {
    return plan
  }
}
