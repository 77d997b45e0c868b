import { randomUUID } from 'node:crypto'
import { onTestFinished } from 'vitest'

/** Records events of `createLocal()`, also from tasks that fail. `record` returns how often its event has occurred. */
export function recorder(): { events: unknown[]; record: (event: unknown) => number } {
  const events: unknown[] = []
  const key = randomUUID()
  Reflect.set(process, key, events)
  onTestFinished(() => void Reflect.deleteProperty(process, key))
  const record = (event: unknown): number => {
    const all: unknown[] = Reflect.get(process, key)
    all.push(event)
    return all.filter(each => each === event).length
  }
  return { events, record }
}
