// Starts the next batch of a renewal. After a failure, the form waits for the user instead.

document.querySelector("form[data-continue]")?.requestSubmit();
