import { expect } from 'vitest'

// vitest compares bytes one by one, and lists a key for each. It still does so for those that differ, to show how.
expect.addEqualityTesters([
  (left, right) => {
    const areBytes = left instanceof Uint8Array && left.constructor === right?.constructor
    return areBytes && Buffer.compare(left, right) === 0 ? true : undefined
  },
])
