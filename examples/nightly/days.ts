import { z } from 'zod'

const DAY_MS = 86_400_000

/** The days in the arguments, or else the day before `now`, in UTC. */
export function daysOf(args: string[], now: Date): string[] {
  const invalid = args.find(arg => !z.iso.date().safeParse(arg).success)
  if (invalid !== undefined) throw new Error(`expected a day such as 2027-01-04, got "${invalid}"`)
  return args.length > 0 ? args : [new Date(now.getTime() - DAY_MS).toISOString().slice(0, 10)]
}
