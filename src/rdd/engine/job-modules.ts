import { moduleRunner, preloadPackages, THIS_THREAD, type ReviveContext } from '../closure/index.ts'
import type { Plan } from '../plan/plan.ts'

/** What a worker has run of the program for one job. */
export interface LoadedModules {
  warnings: readonly string[]
  /** Gives the variables of these modules the values that they had when the job's action was called. */
  refresh(context: ReviveContext): void
}

/** Runs the modules of a plan, and loads its packages. Local tasks have all that already. */
export async function loadModules({
  modules,
  closures,
  classes = [],
}: Plan): Promise<LoadedModules | undefined> {
  let loaded: LoadedModules | undefined
  const wanted = modules && (await import('../plan/modules-codec.ts')).decodeModules(modules.bytes)
  if (wanted !== undefined && wanted.thread !== THIS_THREAD) {
    const { runModules, refreshCopies } = await moduleRunner()
    loaded = { warnings: await runModules(wanted), refresh: context => refreshCopies(wanted.copies, context) }
  }
  await preloadPackages([...closures, ...classes.map(({ closure }) => closure)])
  return loaded
}
