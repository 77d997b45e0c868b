import { randomUUID } from 'node:crypto'
import { beforeEach } from 'vitest'

/** A unique path in the mesh, also when a test is repeated. */
export function uniquePath(name: string): string {
  return `/${name}-${randomUUID().slice(0, 8)}`
}

/** Returns a function that maps `/in/a.txt` to `/in-1f3a90bc/a.txt`, with a new suffix for each run of each test. */
export function useUniquePaths(): (path: string) => string {
  let mark = ''
  beforeEach(() => {
    mark = randomUUID().slice(0, 8)
  })
  return path => path.replace(/^\/[^/.]+/, name => `${name}-${mark}`)
}
