import { AsyncLocalStorage } from 'node:async_hooks'

type Warn = (text: string) => void

const muted = new AsyncLocalStorage<{ paths: readonly string[] }>()

/** Runs an action without the readers' warnings about these files, for a caller that will read them again. */
export async function withoutWarningsAbout<T>(
  paths: readonly string[],
  action: () => Promise<T>,
): Promise<T> {
  const scope = { paths }
  try {
    return await muted.run(scope, action)
  } finally {
    // Workers and connections that the action has started keep its scope.
    scope.paths = []
  }
}

export function unlessMuted(warn: Warn): Warn {
  return text => {
    const isMuted = muted.getStore()?.paths.some(path => text.startsWith(`${path}: `))
    if (!isMuted) warn(text)
  }
}
