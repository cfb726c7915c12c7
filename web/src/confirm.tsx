// Dialogs for changes. An irreversible change can require typing the name of its target.
// SPDX-License-Identifier: Apache-2.0
import type { ComponentChildren } from 'preact'
import { useState } from 'preact/hooks'
import { about } from './about'
import type { Fault } from './api'
import { Dialog, type Options, optionsOf } from './parts'

type FormProps = {
  title: string
  /** The button label, which repeats the title's verb. */
  verb: string
  isBad?: boolean
  /** Whether the button is enabled. */
  isReady?: boolean
  isWide?: boolean
  children: ComponentChildren
  run: () => Promise<void>
  onClose: () => void
}

export function Form(props: FormProps) {
  const { title, verb, isBad, isReady = true, isWide, children, run, onClose } = props
  const [isBusy, setBusy] = useState(false)
  const [fault, setFault] = useState<Fault | null>(null)
  const go = async (event: Event) => {
    event.preventDefault()
    if (isBusy || !isReady) return
    setBusy(true)
    setFault(null)
    try {
      await run()
      onClose()
    } catch (error) {
      setFault(error as Fault)
      setBusy(false)
    }
  }
  return (
    <Dialog title={title} onClose={onClose} wide={isWide}>
      <form class="publish" onSubmit={go} onInput={() => setFault(null)}>
        {children}
        {fault && (
          <p class="bad" role="alert">
            {fault.message}
          </p>
        )}
        <div class="act">
          <button type="button" class="btn" onClick={onClose}>
            Cancel
          </button>
          <button class={`btn ${isBad ? 'danger' : 'main'}`} disabled={isBusy || !isReady}>
            {verb}
          </button>
        </div>
      </form>
    </Dialog>
  )
}

type TextProps = {
  label: string
  value: string
  onInput: (value: string) => void
  /** If set, the input is a number with this minimum. */
  min?: number
  max?: number
  type?: 'number' | 'datetime-local'
  /** The field's role for password managers. */
  fill?: 'username' | 'current-password' | 'new-password'
  pattern?: string
  placeholder?: string
  hint?: string
  isFirst?: boolean
  isOptional?: boolean
}
export function Text(props: TextProps) {
  const { label, value, onInput, min, max, fill, pattern, placeholder, hint } = props
  const type = fill?.endsWith('password') ? 'password' : min === undefined ? 'text' : 'number'
  return (
    <label>
      {label}
      <input
        class="input full"
        required={!props.isOptional}
        autofocus={props.isFirst}
        type={(props.type ?? type) as 'text'}
        list={undefined}
        min={min}
        max={max}
        pattern={pattern}
        placeholder={placeholder}
        autocomplete={fill ?? 'off'}
        spellcheck={false}
        value={value}
        onInput={(event) => onInput(event.currentTarget.value)}
      />
      {hint && <small>{hint}</small>}
    </label>
  )
}

type ChoiceProps = {
  label: string
  value: string
  options: Options
  onPick: (value: string) => void
}
export const Choice = ({ label, value, options, onPick }: ChoiceProps) => (
  <label>
    {label}
    <select class="input full" value={value} onChange={(event) => onPick(event.currentTarget.value)}>
      {optionsOf(options)}
    </select>
  </label>
)

type ActionProps = {
  label: string
  /** The accessible name, if the label alone is ambiguous. */
  name?: string
  class?: string
  children: (close: () => void) => ComponentChildren
}
/** A button that opens a dialog for a change. A read-only console does not show it. */
export function Action({ label, name, class: look = 'btn', children }: ActionProps) {
  const [isOpen, setOpen] = useState(false)
  if (about.value.read_only) return null
  return (
    <>
      <button type="button" class={look} aria-label={name} onClick={() => setOpen(true)}>
        {label}
      </button>
      {isOpen && children(() => setOpen(false))}
    </>
  )
}

type ConfirmProps = Omit<FormProps, 'isReady'> & {
  /** The name that the user must type to confirm. */
  name?: string
}
export function Confirm({ name, children, ...rest }: ConfirmProps) {
  const [typed, setTyped] = useState('')
  return (
    <Form {...rest} isReady={name === undefined || typed === name}>
      <p>{children}</p>
      {name !== undefined && (
        <Text label={`Type ${name} to confirm`} value={typed} onInput={setTyped} isFirst />
      )}
    </Form>
  )
}
