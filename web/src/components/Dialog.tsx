import type { ComponentChildren } from "preact";
import { useId, useLayoutEffect, useRef } from "preact/hooks";
import { visible } from "../format";
import { Icon } from "./Icon";

/** A modal dialog that is open while it is rendered. The browser traps and restores the focus. */
export function Dialog({
  title,
  wide,
  locked,
  onClose,
  children,
}: {
  title: string;
  wide?: boolean;
  /** The user cannot close it, because that would look like cancelling what still runs. */
  locked?: boolean;
  onClose: () => void;
  children: ComponentChildren;
}) {
  const ref = useRef<HTMLDialogElement>(null),
    titleId = useId();
  useLayoutEffect(() => {
    const dialog = ref.current;
    dialog?.showModal();
    dialog?.querySelector<HTMLElement>("input, select, textarea")?.focus();
    return () => dialog?.close();
  }, []);
  // A browser lets a page reject only one cancel event in a row, so a locked dialog may have to open again.
  const reopen = () => locked && ref.current?.isConnected && ref.current.showModal();
  return (
    <dialog
      ref={ref}
      class={wide ? "drawer" : ""}
      aria-labelledby={titleId}
      onCancel={(e) => (locked ? e.preventDefault() : onClose())}
      onClose={reopen}
    >
      <div class="dialog-header">
        <h2 id={titleId}>{visible(title)}</h2>
        <button class="icon-button" aria-label="Close" disabled={locked} onClick={onClose}>
          <Icon name="close" />
        </button>
      </div>
      {children}
    </dialog>
  );
}
