// The modal dialog that confirms an action, takes its options and reports its failure.
import { element, failure, fill, make } from "./dom.js";
import { reload } from "./resources.js";

let perform = null;

export const field = (label, name, attributes) =>
  make("label", {}, label, make("input", { name, autocomplete: "off", ...attributes }));

/**
 * @param action.perform Receives the values of the fields by name. It can return a warning, which keeps the dialog open,
 *   or another action to confirm.
 * @param action.isRisky The action removes something or cannot be undone, so its button is red and does not get the focus.
 */
export function confirmAction({ title, text, fields = [], button, isRisky = false, ...action }) {
  perform = action.perform;
  fill("action-title", title);
  fill("action-body", make("p", {}, text), fields);
  fill("action-status");
  fill("action-confirm", button);
  fill("action-cancel", "Cancel");
  Object.assign(element("action-confirm"), { className: isRisky ? "primary danger" : "primary", hidden: false });
  element("action").showModal();
  (element("action-body").querySelector("input") ?? element(isRisky ? "action-cancel" : "action-confirm")).focus();
}

element("action-form").addEventListener("submit", async (event) => {
  event.preventDefault();
  const values = Object.fromEntries(new FormData(event.target));
  element("action-controls").disabled = true;
  fill("action-status", "Working…");
  try {
    const outcome = await perform(values);
    element("action-controls").disabled = false;
    if (outcome?.perform) {
      confirmAction(outcome);
    } else if (outcome) {
      fill("action-body");
      fill("action-status", "Done. ", make("strong", { class: "alarm" }, `Warning: ${outcome}.`));
      fill("action-cancel", "Close");
      element("action-confirm").hidden = true;
    } else {
      element("action").close();
    }
  } catch (error) {
    fill("action-status", failure(error));
    // A browser lets a repeated Escape close the dialog, but the failure must be seen.
    element("action").showModal();
  }
  element("action-controls").disabled = false;
  reload();
});
element("action-cancel").addEventListener("click", () => element("action").close());
element("action").addEventListener("cancel", (event) => element("action-controls").disabled && event.preventDefault());
