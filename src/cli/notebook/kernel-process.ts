import { flushCompileCache } from 'node:module'
import { openChannels } from './channels.ts'
import { readConnection } from './protocol/connection-file.ts'

/** `shoal jupyter kernel`. It never returns: the kernel ends the process when Jupyter asks for that, or is gone. */
export async function runKernel(connectionFile: string, version: string): Promise<never> {
  // Read first: the parent may die while the RDD modules load, which is most of start-up.
  const parentPid = process.ppid
  const connection = await readConnection(connectionFile)
  const { Kernel } = await import('./kernel.ts')
  // Node holds the cached code of all modules in memory until it has been written.
  flushCompileCache()
  const kernel = new Kernel(version)
  kernel.start(await openChannels({ connection, parentPid }, kernel))
  return await new Promise<never>(() => {})
}
