import { invalidOption } from './errors.ts'

/** Amounts by label, such as `{ gpu: 1 }`: what a peer has, or what each task of a stage needs. */
export type Resources = Readonly<Record<string, number>>

/** Limits of custom resources, such as `gpu=1`. */
export const RESOURCES = {
  /** The most labels on one peer or RDD. This bounds the size of gossip messages. */
  labelsMax: 32,
  /** The syntax of a label, such as `gpu` or `nvidia.com/gpu`. Flags and tables separate labels by `,`, `=` and blanks. */
  label: /^[A-Za-z][\w./-]{0,62}$/,
  /** The largest amount, so that sums stay exact. */
  amountMax: 1_000_000_000,
} as const

/** Validates and copies user-supplied resources. @param refuse Creates the error from the reason. */
export function checkedResources(given: unknown, refuse: (reason: string) => Error): Resources {
  if (typeof given !== 'object' || given === null || Symbol.iterator in given)
    throw refuse('it takes an object of labels and amounts, such as { gpu: 1 }')
  const entries: [string, unknown][] = Object.entries(given)
  if (entries.length > RESOURCES.labelsMax)
    throw refuse(`it has ${entries.length} labels, and the limit is ${RESOURCES.labelsMax}`)
  const resources: Record<string, number> = {}
  for (const [label, amount] of entries) {
    if (!RESOURCES.label.test(label)) {
      const rule = 'a letter and up to 62 letters, digits, dots, slashes, dashes and underscores'
      throw refuse(`${JSON.stringify(label)} is not a label: a label is ${rule}`)
    }
    if (
      typeof amount !== 'number' ||
      !Number.isInteger(amount) ||
      amount < 1 ||
      amount > RESOURCES.amountMax
    ) {
      const shown =
        typeof amount === 'string'
          ? JSON.stringify(amount)
          : typeof amount === 'number'
            ? amount
            : typeof amount
      const isShare = typeof amount === 'number' && amount > 0 && amount < 1
      throw refuse(
        `the amount of ${label} must be a whole number from 1 to ${RESOURCES.amountMax}, not ${shown}` +
          (isShare ? `; to let two tasks share one, give the peer ${label}=2 and each task 1` : ''),
      )
    }
    resources[label] = amount
  }
  return resources
}

/** The resources of a peer. @throws CONFIG_INVALID */
export function peerResources(given: unknown, option: string): Resources {
  return checkedResources(given, reason => invalidOption(option, reason))
}

/** Parses `gpu=1,ssd=2`, and merges it with earlier `--resources` flags. @throws CONFIG_INVALID */
export function parseResources(text: string, before: Resources = {}): Resources {
  const option = '--resources'
  const amounts = new Map<string, unknown>(Object.entries(before))
  for (const item of text.trim().split(/\s*,\s*|\s+/)) {
    const [, label, amount] = /^([^=]+)=([^=]+)$/.exec(item) ?? []
    if (label === undefined || amount === undefined)
      throw invalidOption(option, `it must be a list such as gpu=1,ssd=2, not ${JSON.stringify(text)}`)
    if (amounts.has(label)) throw invalidOption(option, `${label} is given twice`)
    amounts.set(label, /^-?\d+(\.\d+)?$/.test(amount) ? Number(amount) : amount)
  }
  return peerResources(Object.fromEntries(amounts), option)
}

/** In the syntax of `--resources`. */
export function resourcesText(resources: Resources): string {
  return Object.entries(resources)
    .map(([label, amount]) => `${label}=${amount}`)
    .join(',')
}

export function hasLabels(resources: Resources | undefined): resources is Resources {
  return resources !== undefined && Object.keys(resources).length > 0
}

/** A label may have the name of an inherited property, such as `constructor`. */
export function amountOf(resources: Resources, label: string): number {
  return Object.hasOwn(resources, label) ? resources[label]! : 0
}

/** Whether `needed` fits into `total` minus `used`. */
export function resourcesFit(needed: Resources, total: Resources, used: Resources = {}): boolean {
  return Object.entries(needed).every(
    ([label, amount]) => amount + amountOf(used, label) <= amountOf(total, label),
  )
}

export function resourcesSum(a: Resources, b: Resources): Resources {
  return merged(a, b, (x, y) => x + y)
}

export function resourcesWithout(a: Resources, b: Resources): Resources {
  return merged(a, b, (x, y) => x - y)
}

export function greatestResources(a: Resources, b: Resources): Resources {
  return merged(a, b, Math.max)
}

function merged(a: Resources, b: Resources, merge: (x: number, y: number) => number): Resources {
  const result = { ...a }
  for (const [label, amount] of Object.entries(b)) result[label] = merge(amountOf(a, label), amount)
  return result
}
